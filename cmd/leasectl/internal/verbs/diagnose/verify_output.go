package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verify"
)

// verifyResult is the result of leasectl verify, in the form of -o json.
type verifyResult struct {
	Finished bool `json:"finished"`
	*verify.Report
}

func (r verifyResult) write(w io.Writer, o *cli.Options) error {
	if o.JSON() {
		return render.JSON(w, r)
	}
	cell := func(text string) string { return render.OneLine(errors.New(cmp.Or(text, "-"))) }
	different, skipped := render.NewTable("KEY", "AGE#", "FIELD", "CACHE", "DATABASE"), render.NewTable("NOT COMPARED", "VALUES#", "RULE", "EXAMPLE", "")
	for _, d := range r.Differences {
		different.Add(cell(d.Name.String()), render.Millis(d.AgeMS), cell(d.Field), cell(d.Cache), cell(d.Database))
	}
	for _, s := range r.Reasons {
		skipped.Add(s.Reason, s.Count, cell(s.Rule), cell(s.Example.String()), render.OneLine(errors.New(s.Detail)))
	}
	for _, t := range []*render.Table{different, skipped} {
		if t.Len() == 0 {
			continue
		}
		if err := t.Write(w, ""); err != nil {
			return err
		}
		fmt.Fprintln(w)
	}
	_, err := fmt.Fprintln(w, r.summary())
	return err
}

func (r verifyResult) summary() string {
	text := fmt.Sprintf("%d same, %d different, %d not compared", r.Same, r.Different, r.Skipped)
	if r.Different > int64(len(r.Differences)) {
		text += fmt.Sprintf("; the first %d are shown", len(r.Differences))
	}
	if r.Invalidated > 0 {
		text += fmt.Sprintf("; %d invalidated", r.Invalidated)
	} else if r.Different > 0 {
		text += "; --invalidate removes the different ones"
	}
	if !r.Finished {
		text += "; not finished"
	}
	return text
}

// verifyBar shows the progress of leasectl verify: in place on a terminal, and otherwise by a line now and then.
type verifyBar struct {
	w            io.Writer
	terminal     bool
	state        *verify.State
	resumedAt    float64 // the progress when it began
	began, shown time.Time
}

func newVerifyBar(w io.Writer, state *verify.State) *verifyBar {
	return &verifyBar{w: w, terminal: render.IsTerminal(w), state: state, resumedAt: state.Progress(), began: time.Now(), shown: time.Now()}
}

func (b *verifyBar) update() {
	every, end := 10*time.Second, "\n"
	if b.terminal {
		every, end = 200*time.Millisecond, ""
	}
	if time.Since(b.shown) >= every {
		b.shown = time.Now()
		b.clear()
		fmt.Fprint(b.w, b.line(), end)
	}
}

func (b *verifyBar) line() string {
	const width = 20
	s, share := b.state, b.state.Progress()
	line := fmt.Sprintf("[%-*s] %3d %%  %d keys, %d different", width, strings.Repeat("#", int(share*width)), int(100*share), s.Report.Done(), s.Report.Different)
	switch {
	case share == 1 && len(s.Suspects) > 0:
		line += fmt.Sprintf(", %d to recheck", len(s.Suspects))
	case share > b.resumedAt:
		line += ", " + render.Millis(int64(float64(time.Since(b.began).Milliseconds())*(1-share)/(share-b.resumedAt))) + " left"
	}
	return line
}

func (b *verifyBar) clear() {
	if b.terminal {
		fmt.Fprint(b.w, "\r\x1b[K")
	}
}
