// Package report stores what experiments measured, and writes docs/reference/benchmarks.md and the README's figures from
// it. So the page can change without a new measurement.
package report

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Run is the outcome of one run of one experiment.
type Run struct {
	Experiment string    `json:"experiment"`
	Mode       string    `json:"mode"` // quick or full
	Command    string    `json:"command"`
	Began      time.Time `json:"began"`
	Seconds    float64   `json:"seconds"`
	Machine    string    `json:"machine"`
	Servers    []Server  `json:"servers"`
	Missing    []string  `json:"missing,omitempty"` // rivals that are not installed
	Points     []Point   `json:"points"`
}

// Server is one that took part.
type Server struct {
	Name    string `json:"name"`
	Family  string `json:"family"`
	Version string `json:"version"`
}

// Point is one thing that was measured, in one or more rounds.
type Point struct {
	Case   string               `json:"case"`
	X      float64              `json:"x,omitempty"` // what varies within the case
	Server string               `json:"server"`
	Values map[string][]float64 `json:"values"` // by measure, one for each round
}

// Add appends a round to a measure.
func (p *Point) Add(measure string, v float64) {
	if p.Values == nil {
		p.Values = map[string][]float64{}
	}
	p.Values[measure] = append(p.Values[measure], round(v, 4))
}

// Median of a measure; NaN if it was not taken.
func (p *Point) Median(measure string) float64 { return spreadOf(p.rounds(measure)).middle }

// mean is NaN without rounds.
func (p *Point) mean(measure string) float64 {
	rounds := p.rounds(measure)
	return total(rounds) / float64(len(rounds))
}

// rounds returns the values of a measure. A nil point has none.
func (p *Point) rounds(measure string) []float64 {
	if p == nil {
		return nil
	}
	return p.Values[measure]
}

// find returns the point of a case, x and server, or nil.
func (r *Run) find(c string, x float64, server string) *Point {
	for i := range r.Points {
		if p := &r.Points[i]; p.Case == c && p.X == x && p.Server == server {
			return p
		}
	}
	return nil
}

// all returns a measure of all points and rounds.
func (r *Run) all(measure string) (rounds []float64) {
	for _, p := range r.Points {
		rounds = append(rounds, p.Values[measure]...)
	}
	return rounds
}

// onePerRival returns the run with only the last server of each rival family, for narrow tables.
func (r *Run) onePerRival() *Run {
	narrow := *r
	narrow.Servers = nil
	for i, s := range r.Servers {
		if s.Family == r.Servers[0].Family || !slices.ContainsFunc(r.Servers[i+1:], func(o Server) bool { return o.Family == s.Family }) {
			narrow.Servers = append(narrow.Servers, s)
		}
	}
	return &narrow
}

// Write writes the run to its file in dir, with a line for each point.
func (r *Run) Write(dir string) error {
	header := *r
	header.Points = []Point{}
	text, err := json.MarshalIndent(header, "", " ")
	if err != nil {
		return fmt.Errorf("%s: %w", r.Experiment, err)
	}
	var lines [][]byte
	for _, p := range r.Points {
		line, err := json.Marshal(p)
		if err != nil {
			return fmt.Errorf("%s, %s: %w", r.Experiment, p.Case, err)
		}
		lines = append(lines, append([]byte("\n  "), line...))
	}
	text = append(bytes.TrimSuffix(text, []byte("]\n}")), bytes.Join(lines, []byte(","))...)
	return os.WriteFile(r.file(dir), append(text, "\n ]\n}\n"...), 0o644)
}

func (r *Run) file(dir string) string { return filepath.Join(dir, r.Experiment+".json") }

// Read returns the latest runs of all experiments that have one in dir.
func Read(dir string) (runs []*Run, err error) {
	for _, name := range Order() {
		r := &Run{Experiment: name}
		text, err := os.ReadFile(r.file(dir))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = json.Unmarshal(text, r)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		runs = append(runs, r)
	}
	return runs, nil
}
