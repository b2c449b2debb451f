"""Records and checks histories of the key-value store. See docs/design/testing.md."""
