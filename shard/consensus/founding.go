package consensus

import (
	"fmt"
	"slices"
)

// Nodes that all have the same command line form a cluster together. Each has an empty data
// directory and the same addresses in --join, so none is special. They agree on one of them,
// the founder, which forms the cluster alone; the others then join it.
//
// A node stores its agreement in node.json before it reports it. The founder forms the cluster
// when as many nodes as expected have agreed, by their replies of one round. A node changes its
// agreement only after its founder has changed its own, or if another data directory is in use
// at the founder's name or address, so that the first one cannot form a cluster any more:
//
//	1 n1, n2 and n3 of three agree to n1, which is paused before it forms the cluster. 2 n4
//	  starts. 3 If n2 and n3 could agree with n4 now, there would be two clusters.
//
// A node that finds a cluster joins it, and founding ends; see join.

// agreement names the founder. Every candidacy has a new one.
type agreement struct {
	Founder string `json:"founder"` // birth of its data directory
	Node    string `json:"node"`
	At      string `json:"at"`
	Cluster string `json:"cluster"` // id of the cluster that it will form
}

// candidate is a node without a cluster, as it describes itself to others.
type candidate struct {
	Node, Birth, At string
	Expect          int       // number of nodes that form the cluster; 0: this one only joins
	Agreed          agreement // the zero value: to none yet
}

func (c *candidate) stands() bool { return c.Agreed.Founder == c.Birth }

// foundingStep is what a candidate does next.
type foundingStep struct {
	agreed agreement // the zero value: it stands itself, with a new agreement
	form   bool      // it is the founder, and all have agreed
	why    string    // what it waits for
}

// nextFounding decides by the candidates that replied in this round.
func nextFounding(self candidate, others []candidate) foundingStep {
	stay := func(form string, args ...any) foundingStep {
		return foundingStep{agreed: self.Agreed, why: fmt.Sprintf(form, args...)}
	}
	follow := func(a agreement) foundingStep {
		return foundingStep{agreed: a, why: fmt.Sprintf("%s at %s forms the cluster when all nodes have agreed", a.Node, a.At)}
	}
	if a := self.Agreed; a != (agreement{}) && !self.stands() {
		i := slices.IndexFunc(others, func(c candidate) bool { return c.Birth == a.Founder })
		replaced := slices.ContainsFunc(others, func(c candidate) bool { return c.Node == a.Node || c.At == a.At })
		switch {
		case i >= 0 && others[i].Agreed == a:
			return follow(a)
		case i < 0 && !replaced:
			return stay("waiting for %s at %s, which all nodes chose to form the cluster", a.Node, a.At)
		}
		return foundingStep{}
	}
	others = slices.DeleteFunc(slices.Clone(others), func(c candidate) bool { return c.Expect == 0 })
	for _, c := range others {
		if c.Expect != self.Expect {
			return stay("%s expects %d nodes to form the cluster, and this one %d: use the same --join and --bootstrap-expect for all", c.Node, c.Expect, self.Expect)
		}
	}
	if found := len(others) + 1; found < self.Expect {
		return stay("found %d of the %d nodes that form the cluster", found, self.Expect)
	}
	if !self.stands() {
		return foundingStep{}
	}
	agreed, first := 1, self
	for _, c := range others {
		if c.Agreed == self.Agreed {
			agreed++
		}
		if c.stands() && c.Birth < first.Birth {
			first = c
		}
	}
	switch {
	case first.Birth != self.Birth:
		return follow(first.Agreed)
	case agreed >= self.Expect:
		return foundingStep{agreed: self.Agreed, form: true}
	}
	return stay("%d of %d nodes have agreed that this one forms the cluster", agreed, self.Expect)
}

// found makes the next step of founding a cluster with the candidates that replied. It returns what this node waits for, or "" if it
// has formed the cluster.
func (n *Node) found(expect int, others []candidate) (why string, err error) {
	self := n.candidate()
	self.Expect = expect
	step := nextFounding(self, others)
	if step.form {
		n.founder = true
		return "", n.form(step.agreed.Cluster)
	}
	if step.agreed == (agreement{}) {
		step.agreed = agreement{Founder: self.Birth, Node: self.Node, At: self.At, Cluster: newID()}
		step.why = "looking for the other nodes that form the cluster"
	}
	if step.agreed != self.Agreed {
		n.id.Agreed = &step.agreed
		if err := n.id.save(n.cfg.Dir); err != nil {
			return "", err
		}
		self.Agreed = step.agreed
	}
	n.mu.Lock()
	n.stands = self
	n.mu.Unlock()
	return step.why, nil
}

// candidate returns what this node reports to others while it is in no cluster.
func (n *Node) candidate() candidate {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stands
}
