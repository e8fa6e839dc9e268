package node

import (
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// refusedFiles describes each file that the node has refused to read again, or with which it wouldn't start. Anybody may
// read the texts. The configuration isn't among the files, because only the program knows where it comes from.
func (r *root) refusedFiles() (problems []string) {
	state := r.node.state.Load()
	if access.IsUnreadable(state.tokens.Fault()) {
		problems = append(problems, "admin.token_file can't be read, so its tokens end after a minute")
	}
	if err := r.certificateFault(); err != nil {
		problems = append(problems, fmt.Sprintf("the files under tls can't be used: %v", err))
	}
	if err := state.kafkaCert.Fault(); err != nil {
		problems = append(problems, fmt.Sprintf("kafka.tls_cert can't be used: %v", err))
	}
	return problems
}

// wrongTokens describes a token file with which the node would start, but which admits fewer than it is meant to.
func (r *root) wrongTokens() string {
	tokens := r.node.state.Load().tokens
	fault := tokens.Fault() // it may quote a token
	if wrong, ok := errors.AsType[access.WrongLines](fault); ok {
		return "these lines of admin.token_file are wrong, and admit nobody: " + wrong.Numbers()
	}
	if errors.Is(fault, access.ErrNoTokens) {
		return "admin.token_file has no token"
	}
	if lines := tokens.RevokedAdmins(); len(lines) > 0 {
		return fmt.Sprintf("remove these lines of admin.token_file, whose admins are revoked or demoted, "+
			"because a restore would bring them back: %v", lines)
	}
	return ""
}

func (r *root) certificateFault() error {
	source := r.certificates
	if source == nil {
		return nil
	}
	if r.managesCertificate() {
		// A start checks more than a reload does, such as whether the CA has issued the certificate.
		if err := r.node.cfg.CheckTLSFiles(r.node.system.Env().Now()); err != nil {
			return err
		}
	}
	if source.Fault == nil {
		return nil
	}
	// A source looks at its files only when it is asked for their content.
	_, badRoots := source.Roots()
	_, badPair := source.Certificate()
	return errors.Join(badRoots, badPair, source.Fault())
}
