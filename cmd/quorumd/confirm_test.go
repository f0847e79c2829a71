package main

import (
	"context"
	"errors"
	"io"
	"testing"
)

// TestConfirmInterrupted presses Ctrl-C while a command waits for the operator's "yes".
func TestConfirmInterrupted(t *testing.T) {
	in, keyboard := io.Pipe()
	defer keyboard.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := newUI(in, io.Discard, io.Discard, nil).confirm(ctx, false); !errors.Is(err, context.Canceled) {
		t.Errorf("confirm returned %v, want %v", err, context.Canceled)
	}
}
