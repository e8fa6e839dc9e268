package ringactor_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// The handlers of these examples print, to show when they run. Real handlers have effects only through their turn.

func ExampleTurn_reminders() {
	type Alarm struct{ Rings int }
	alarms := ringactor.Define[Alarm]("alarm")
	ring := ringactor.Handle(alarms, "Ring", func(t *ringactor.Turn, a *Alarm, why string) (int, error) {
		a.Rings++
		fmt.Println(t.Time().UTC().Format("Jan 2 15:04"), why)
		return a.Rings, nil
	})
	set := ringactor.Handle(alarms, "Set", func(t *ringactor.Turn, _ *Alarm, _ struct{}) (struct{}, error) {
		t.After(5*time.Minute, ring.Message("tea"))
		t.Cron("morning", "30 7 * * *", ring.Message("get up"))
		return struct{}{}, nil
	})
	h := ringactor.NewHarness(printing{}, alarms.Kind)

	_, _ = set.Request(context.Background(), h, "ann", struct{}{})
	h.Advance(48 * time.Hour)
	// Output:
	// Jan 1 00:05 tea
	// Jan 1 07:30 get up
	// Jan 2 07:30 get up
}

func ExampleMethod_Call() {
	type Till struct{ Sales int }
	tills := ringactor.Define[Till]("till")
	sell := ringactor.Handle(tills, "Sell", func(t *ringactor.Turn, _ *Till, buyer string) (struct{}, error) {
		adjustPurse.Call(t, buyer, -60)
		return struct{}{}, nil
	})
	ringactor.OnResult(tills, adjustPurse, func(_ *ringactor.Turn, till *Till, left int, failed *ringactor.Failure) error {
		if failed != nil {
			fmt.Println("not sold:", failed.Reason)
			return nil
		}
		till.Sales++
		fmt.Println("sold, cents left:", left)
		return nil
	})
	ctx, n := context.Background(), ringactor.NewHarness(printing{}, tills.Kind, purses.Kind)
	_, _ = adjustPurse.Request(ctx, n, "ann", 100)

	for range 2 {
		_, _ = sell.Request(ctx, n, "till-1", "ann")
	}
	// Output:
	// sold, cents left: 40
	// not sold: overdraft
}

// The caller waits while the key runs an activity, and gets its answer from a later turn.
func ExampleMethod_Reply() {
	type Quote struct{ Caller string }
	quotes := ringactor.Define[Quote]("quote")
	fetch := ringactor.DefineActivity[string, int]("FetchPrice")
	ask := ringactor.Handle(quotes, "Ask", func(t *ringactor.Turn, q *Quote, item string) (int, error) {
		q.Caller = t.Defer()
		fetch.Run(t, item)
		return 0, nil
	})
	ringactor.OnResult(quotes, fetch, func(t *ringactor.Turn, q *Quote, cents int, failed *ringactor.Failure) error {
		if failed != nil {
			t.Reject(q.Caller, ringactor.Refuse(failed.Reason, "there is no price"))
		} else {
			ask.Reply(t, q.Caller, cents)
		}
		return nil
	})
	supplier := func(context.Context, string, string) (int, error) { return 450, nil }
	n := ringactor.NewHarness(printing{}, quotes.With(fetch.Implement(supplier)))

	fmt.Println(ask.Request(context.Background(), n, "q-1", "tea"))
	// Output: 450 <nil>
}

// An activity that fails is tried again, and can continue from the progress that it has saved.
func ExampleDefineActivity() {
	type Video struct{ Parts int }
	videos := ringactor.Define[Video]("video")
	encode := ringactor.DefineActivity[int, int]("EncodeVideo")
	progress := ringactor.DefineProgress[int](encode)
	start := ringactor.Handle(videos, "Start", func(t *ringactor.Turn, _ *Video, parts int) (struct{}, error) {
		encode.Run(t, parts, ringactor.Named("preview"), ringactor.Timeout(time.Hour))
		return struct{}{}, nil
	})
	ringactor.OnResult(videos, encode, func(t *ringactor.Turn, v *Video, parts int, failed *ringactor.Failure) error {
		v.Parts = parts
		fmt.Println(t.Cause(), "succeeded:", failed == nil)
		return nil
	})
	encoder := func(ctx context.Context, _ string, parts int) (int, error) {
		done, resumed := progress.Last(ctx)
		fmt.Println("attempt", ringactor.ActivityOf(ctx).Number, "begins at part", done)
		if !resumed {
			return 0, errors.Join(progress.Save(ctx, parts/2), errors.New("connection lost"))
		}
		return parts, nil
	}
	h := ringactor.NewHarness(printing{}, videos.With(encode.Implement(encoder, ringactor.MaxAttempts(3))))

	_, _ = start.Request(context.Background(), h, "v-1", 10)
	h.Advance(time.Minute)
	// Output:
	// attempt 1 begins at part 0
	// attempt 2 begins at part 5
	// preview succeeded: true
}

func ExampleLimit() {
	letters := ringactor.Define[struct{}]("letter")
	mail := ringactor.DefineActivity[string, struct{}]("MailLetter")
	send := ringactor.Handle(letters, "Send", func(t *ringactor.Turn, _ *struct{}, to string) (struct{}, error) {
		mail.Run(t, to)
		return struct{}{}, nil
	})
	ringactor.OnResult(letters, mail, func(*ringactor.Turn, *struct{}, struct{}, *ringactor.Failure) error { return nil })
	mailer := func(_ context.Context, _, to string) (struct{}, error) {
		fmt.Println("mail to", to)
		return struct{}{}, nil
	}
	provider := ringactor.Limit("provider", ringactor.Rate(1, time.Minute))
	ctx, h := context.Background(), ringactor.NewHarness(printing{}, letters.With(mail.Implement(mailer, ringactor.Under(provider))))

	_, _ = send.Request(ctx, h, "l-1", "ann")
	_, _ = send.Request(ctx, h, "l-2", "bob")
	fmt.Println("time passes")
	h.Advance(2 * time.Minute)
	// Output:
	// mail to ann
	// time passes
	// mail to bob
}

// The second attempt doesn't repeat what the first one has done.
func ExampleDefineProgress() {
	type Copied struct{ Files int }
	archives := ringactor.Define[struct{}]("archive")
	upload := ringactor.DefineActivity[[]string, struct{}]("UploadFiles")
	copied := ringactor.DefineProgress[Copied](upload)
	start := ringactor.Handle(archives, "Start", func(t *ringactor.Turn, _ *struct{}, files []string) (struct{}, error) {
		upload.Run(t, files)
		return struct{}{}, nil
	})
	ringactor.OnResult(archives, upload, func(*ringactor.Turn, *struct{}, struct{}, *ringactor.Failure) error { return nil })
	uploader := func(ctx context.Context, _ string, files []string) (_ struct{}, err error) {
		last, resumed := copied.Last(ctx)
		for i := last.Files; i < len(files) && err == nil; i++ {
			if i == 2 && !resumed {
				return struct{}{}, errors.New("connection lost")
			}
			fmt.Println("attempt", ringactor.ActivityOf(ctx).Number, "uploads", files[i])
			err = copied.Save(ctx, Copied{Files: i + 1})
		}
		return struct{}{}, err
	}
	h := ringactor.NewHarness(printing{}, archives.With(upload.Implement(uploader)))

	_, _ = start.Request(context.Background(), h, "a-1", []string{"a.jpg", "b.jpg", "c.jpg"})
	h.Advance(time.Minute)
	// Output:
	// attempt 1 uploads a.jpg
	// attempt 1 uploads b.jpg
	// attempt 2 uploads c.jpg
}
