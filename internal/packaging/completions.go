package main

import (
	"fmt"
	"strings"
)

var shells = []struct {
	name   string
	path   string // for the name of a program
	daemon func([]option) string
}{
	{"bash", "share/bash-completion/completions/%s", bashCompletion},
	{"zsh", "share/zsh/site-functions/_%s", zshCompletion},
	{"fish", "share/fish/vendor_completions.d/%s.fish", fishCompletion},
}

// addCompletions adds the shell completions. leasectl generates its own; those of leasecached are derived from its help.
func addCompletions(t tree, leasectl, daemonHelp string) error {
	var all []option
	for _, p := range paragraphs(daemonHelp) {
		_, options := parseOptions(p)
		all = append(all, options...)
	}
	for _, shell := range shells {
		script, err := outputOf(leasectl, "completion", shell.name)
		if err != nil {
			return err
		}
		t[fmt.Sprintf(shell.path, "leasectl")] = []byte(script)
		t[fmt.Sprintf(shell.path, "leasecached")] = []byte(shell.daemon(all))
	}
	return nil
}

func bashCompletion(options []option) string {
	var words []string
	for _, o := range options {
		words = append(words, "--"+o.name)
	}
	return `_leasecached() { [[ $2 != -* ]] || mapfile -t COMPREPLY < <(compgen -W '` + strings.Join(words, " ") + `' -- "$2"); }
complete -o default -F _leasecached leasecached
`
}

func zshCompletion(options []option) string {
	escape := strings.NewReplacer(`'`, `'\''`, `\`, `\\`, `[`, `\[`, `]`, `\]`, `:`, `\:`).Replace
	script := "#compdef leasecached\n_arguments"
	for _, o := range options {
		value := ""
		if o.value != "" {
			value = ":" + escape(o.value) + ":_default"
		}
		script += fmt.Sprintf(" \\\n  '*--%s[%s]%s'", o.name, escape(o.summary()), value)
	}
	return script + "\n"
}

func fishCompletion(options []option) (script string) {
	escape := strings.NewReplacer(`'`, `\'`, `\`, `\\`).Replace
	for _, o := range options {
		value := ""
		if o.value != "" {
			value = " -r"
		}
		script += fmt.Sprintf("complete -c leasecached -l %s%s -d '%s'\n", o.name, value, escape(o.summary()))
	}
	return script
}

func (o option) summary() string {
	first, _, _ := strings.Cut(o.text, "; ")
	return first
}
