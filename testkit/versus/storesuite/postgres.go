package storesuite

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/hupe1980/rivven-cluster/testkit/versus/deployed"
)

// The fill factor leaves each page room for the next version of a row, so that an update doesn't
// have to change the index.
const createTable = "CREATE TABLE records (key text PRIMARY KEY, counter bigint NOT NULL, data bytea NOT NULL) WITH (fillfactor = 90)"

// postgresStore has a connection for each of the usual callers. The updates of a crowd share these, as in a pool.
type postgresStore []connection

type connection struct {
	*pgx.Conn
	inUse sync.Mutex
}

func openPostgres(ctx context.Context, j deployed.Job) (store, error) {
	opened, err := j.Connect(ctx, callers)
	s := make(postgresStore, len(opened))
	for i := range s {
		s[i].Conn = opened[i]
	}
	if err == nil {
		_, err = s[0].Exec(ctx, createTable)
	}
	return s, err
}

// encode writes the binary format of COPY, which is the fastest.
func (postgresStore) encode(m *model) []byte {
	const signature, flagsAndExtension, columns, end = "PGCOPY\n\xff\r\n\x00", 8, 3, 0xffff
	file := make([]byte, 0, len(m.keys)*dataBytes*9/8)
	file = append(append(file, signature...), make([]byte, flagsAndExtension)...)
	for i := range m.keys {
		file = binary.BigEndian.AppendUint16(file, columns)
		for _, column := range [columns][]byte{[]byte(m.keys[i].name()), make([]byte, counterBytes), m.initial(i)} {
			file = append(binary.BigEndian.AppendUint32(file, uint32(len(column))), column...) //nolint:gosec // at most 1 KiB
		}
	}
	return binary.BigEndian.AppendUint16(file, end)
}

func (s postgresStore) load(ctx context.Context, file []byte) (int, error) {
	done, err := s[0].PgConn().CopyFrom(ctx, bytes.NewReader(file), "COPY records FROM STDIN (FORMAT binary)")
	return int(done.RowsAffected()), err
}

func (s postgresStore) afterLoad(ctx context.Context) error {
	_, err := s[0].Exec(ctx, "VACUUM ANALYZE records")
	return err
}

func (s postgresStore) update(ctx context.Context, caller int, key string, patch []byte) (counter int64, err error) {
	const statement = "UPDATE records SET data = overlay(data placing $2 from 1), counter = counter + 1 WHERE key = $1 RETURNING counter"
	c := &s[caller%len(s)]
	c.inUse.Lock()
	defer c.inUse.Unlock()
	err = c.QueryRow(ctx, statement, key, patch).Scan(&counter)
	return counter, err
}

func (s postgresStore) read(ctx context.Context, caller int, key string) (r record, err error) {
	err = s[caller].QueryRow(ctx, "SELECT counter, data FROM records WHERE key = $1", key).Scan(&r.counter, &r.data)
	return r, err
}

func (s postgresStore) scan(ctx context.Context, visit func(string, record) error) error {
	rows, err := s[0].Query(ctx, "SELECT key, counter, data FROM records ORDER BY key")
	if err != nil {
		return err
	}
	var key string
	var counter int64
	var data pgtype.DriverBytes // is not copied
	_, err = pgx.ForEachRow(rows, []any{&key, &counter, &data}, func() error { return visit(key, record{counter, data}) })
	return err
}
