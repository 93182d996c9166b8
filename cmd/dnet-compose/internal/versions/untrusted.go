package versions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// A record comes from a host, and Compose loads its definitions on the user's machine, which has the keys of all hosts. This file
// refuses the definitions that would read that machine's files or variables, or run its programs.

// CheckLiteral returns an error unless a decoded JSON or YAML value is free of variables. A record has each "$" doubled.
func CheckLiteral(value any) (err error) {
	switch typed := value.(type) {
	case string:
		if strings.Contains(strings.ReplaceAll(typed, "$$", ""), "$") {
			return errors.New("it refers to a variable")
		}
	case []any:
		for _, item := range typed {
			err = cmp.Or(err, CheckLiteral(item))
		}
	case map[string]any:
		for key, item := range typed {
			err = cmp.Or(err, CheckLiteral(key), CheckLiteral(item))
		}
	case map[any]any:
		return errors.New("it has a key that is not a string")
	}

	return err
}

// Check returns an error if the restored version would use this machine in a way that the present project does not.
func (r Restoration) Check(present Present) error {
	current := present.Model.Services[r.Service]
	definition := r.buildDefinition(present)

	var decoded any
	_ = json.Unmarshal(encode([]any{r.Version.Definition, r.Version.Configs, present.Volumes, current["labels"]}), &decoded) // it is JSON
	if err := CheckLiteral(decoded); err != nil {
		return err
	}

	for key, value := range definition {
		if definition.usesLocalMachine(key, present.Model.Variables) && !bytes.Equal(encode(value), encode(current[key])) {
			return fmt.Errorf("its key %s would use a file, a variable or a program of this machine", key)
		}
	}
	for name, config := range r.Version.Configs {
		var entry Definition
		_ = json.Unmarshal(config, &entry) // the loader refuses another type
		if present.Model.Variables[decodeKey[string](entry, "environment")] != "" {
			return fmt.Errorf("its config %q would use a variable of this machine", name)
		}
	}

	return nil
}

// usesLocalMachine reports whether one of a service's keys makes Compose read a file or a variable, or run a program.
func (d Definition) usesLocalMachine(key string, variables map[string]string) bool {
	switch key {
	case "extends", "provider", "use_api_socket":
		return true
	case "security_opt":
		return slices.ContainsFunc(decodeKey[[]string](d, key), func(option string) bool {
			profile, isSeccomp := strings.CutPrefix(option, "seccomp")
			return isSeccomp && !filepath.IsLocal(strings.TrimLeft(profile, "=:"))
		})
	case "post_start", "pre_start", "pre_stop":
		return slices.ContainsFunc(decodeKey[[]Definition](d, key), func(hook Definition) bool { return hook.hookUsesLocalMachine(variables) })
	default:
		return false
	}
}

// hookUsesLocalMachine is usesLocalMachine for all keys of a hook.
func (d Definition) hookUsesLocalMachine(variables map[string]string) bool {
	for name, value := range decodeKey[map[string]*string](d, "environment") {
		if value == nil && variables[name] != "" {
			return true
		}
	}

	isList := len(decodeKey[[]string](d, "environment")) > 0 // Compose prints a mapping

	return isList || d["env_file"] != nil || d["label_file"] != nil || d.usesLocalMachine("security_opt", variables) || d["use_api_socket"] != nil
}
