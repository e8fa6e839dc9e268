package node

import (
	"errors"
	"fmt"
)

// refusedFiles describes each file that the node has refused to read again, or with which it wouldn't start. Anybody may
// read the texts. The configuration isn't among the files, because only the program knows where it comes from.
func (r *root) refusedFiles() (problems []string) {
	state := r.node.state.Load()
	if state.tokens.Fault() != nil { // the error may quote a token
		problems = append(problems, "admin.token_file can't be used, so a revoked token may still work")
	}
	if err := r.certificateFault(); err != nil {
		problems = append(problems, fmt.Sprintf("the files under tls can't be used: %v", err))
	}
	if err := state.kafkaCert.Fault(); err != nil {
		problems = append(problems, fmt.Sprintf("kafka.tls_cert can't be used: %v", err))
	}
	return problems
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
