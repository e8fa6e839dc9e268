package localnodes

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
)

// MutualTLS returns the configurations of both ends with the certificate of node n.
func MutualTLS(folder string, n int, protocols ...string) (server, client *tls.Config, err error) {
	files := TLSFiles(folder, n)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		return nil, nil, err
	}
	pem, err := os.ReadFile(files.CA)
	if err != nil {
		return nil, nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, nil, errors.New("the CA's certificate can't be read")
	}
	certificates := []tls.Certificate{pair}
	server = &tls.Config{MinVersion: tls.VersionTLS13, Certificates: certificates, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: pool, NextProtos: protocols}
	client = &tls.Config{MinVersion: tls.VersionTLS13, Certificates: certificates, RootCAs: pool, NextProtos: protocols}
	return server, client, nil
}
