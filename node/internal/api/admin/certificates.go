package admin

import (
	"errors"
	"net/http"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/enroll"
)

// joinPath is followed by the id of a sealed certificate. A new machine takes it with POST, and has no token of the API.
const joinPath = "/v1/join/"

func (s certificateHandlers) requestCertificate(_ http.ResponseWriter, _ *http.Request) (*client.CertificateRequest, error) {
	if s.cfg.Renewer == nil {
		return nil, errForeignCertificate
	}
	request, err := s.cfg.Renewer.Request(time.Now())
	if err != nil {
		return nil, err
	}
	return request, nil
}

func (s certificateHandlers) installCertificate(_ http.ResponseWriter, _ *http.Request, decode func(*client.NewCertificate) error) (*client.CertificateInstalled, error) {
	if s.cfg.Renewer == nil {
		return nil, errForeignCertificate
	}
	var in client.NewCertificate
	if err := decode(&in); err != nil {
		return nil, err
	}
	certificate, err := s.cfg.Renewer.Install(in.Certificate, time.Now())
	if err != nil {
		return nil, &client.Error{Code: client.CodeRefused, Message: "the certificate is not installed: " + err.Error()}
	}
	return &client.CertificateInstalled{NodeID: s.cfg.Self.ID, NotAfter: certificate.NotAfter}, nil
}

var errForeignCertificate = &client.Error{Code: client.CodeRefused, Message: "the node does not manage its certificate itself"}

func (s certificateHandlers) putBundle(_ http.ResponseWriter, r *http.Request, decode func(*client.SealedBundle) error) (none, error) {
	var in client.SealedBundle
	if err := decode(&in); err != nil {
		return nil, err
	}
	err := s.bundles.Put(r.PathValue("id"), in.Bundle, time.Now(), time.Duration(in.LifetimeSeconds)*time.Second)
	if errors.Is(err, enroll.ErrTooManyBundles) {
		return nil, &client.Error{Code: client.CodeBusy, Message: err.Error()}
	}
	if err != nil {
		return nil, invalid("%v", err)
	}
	return nil, nil
}

func (s certificateHandlers) takeBundle(_ http.ResponseWriter, r *http.Request) (*client.SealedBundle, error) {
	sealed, ok := s.bundles.Take(r.PathValue("id"), time.Now())
	if !ok {
		return nil, &client.Error{Code: client.CodeNotFound, Message: "the node has no certificate for this token: it was fetched already, has expired, or the node was restarted; create another token"}
	}
	return &client.SealedBundle{Bundle: sealed}, nil
}
