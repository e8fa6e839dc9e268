// Package access decides who may use the admin API of a node, and records what they do.
//
//	tokens, err := access.OpenTokens("tokens", log)      // reads the file again when it changes
//	principal, ok := tokens.Authenticate(bearerToken)
//	if !ok || !principal.Role.Allows(access.Admin) { … } // refuse the request
//	audit, err := access.OpenAudit("audit.jsonl", log, metrics)
//	audit.Write(access.Record{Principal: principal.Name, …})
//
// The token file has one token per line, with the role and the name of the principal who uses it. A word that
// begins with "#" starts a comment:
//
//	admin      alice    sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
//	read-only  grafana  sha256:60303ae22b998861bce3b28f33eec1be758a213c86c93c076dbe9f558c11c752
//	admin      deploy   a-token-in-plain-text
//
// Instead of a secret, a line can name a [Subject], for which a CA or an issuer of OAuth tokens vouches:
//
//	kafka:produce=orders  shop  cert   company-ca.pem             "CN=shop,O=Acme Inc."
//	read-only             anna  oauth  https://login.example.com  "anna"
//
// A client's secret, token or certificate is checked once, and becomes a [Proof]. [Tokens.Lookup] finds the proof's
// line again for each request, so all three are revoked in the same way.
//
// The cluster keeps users too (package users). A node gets them as a [Directory], which overrides its file.
//
// A role can be limited to kinds, as "caller:cart,order" is, and "+states" lets it read their
// states: see [Role.With] and [Role.Permits]. A role such as "keys:jobs/,locks/" is limited to the
// configuration keys and locks with these prefixes: see [KeyRole].
//
// [NewToken] makes a token and the hash of it. A hash needs no protection, because a random token can't be found from it. A file with tokens
// in plain text must not be readable by all users. A line that has only a token is one of the principal "admin" with the role admin.
// If that word looks like a heading, such as "[monitoring]", the line is wrong. A wrong line admits nobody, and the
// others still count.
package access
