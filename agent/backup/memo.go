package backup

import "sync"

// memo remembers what a store has read. The zero value is empty, and safe for concurrent use.
type memo[K comparable, V any] struct{ values sync.Map }

func (m *memo[K, V]) get(key K) (V, bool) {
	stored, _ := m.values.Load(key)
	value, found := stored.(V)
	return value, found
}

func (m *memo[K, V]) set(key K, value V) { m.values.Store(key, value) }

func (m *memo[K, V]) forget(key K) { m.values.Delete(key) }
