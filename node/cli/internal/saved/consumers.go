package saved

// ConsumersWarning is what repairs and recoveries print. Unlike a restore, they take groups back to different moments.
const ConsumersWarning = `If your app has consumers, their cursors may be ahead of effects that are lost.
They won't handle those events again unless you move them back to before the loss,
with "consumers reset NAME --to TIME". The same goes for the groups of Kafka's clients.
`

// LedgerWarning is for whatever takes the ledger of transactions back in time.
const LedgerWarning = `The ledger of transactions goes back in time. That fences all its producers, and
makes readers wait before the records of later transactions. Run
"transactions lost", and reveal or discard what it lists.
`
