package vfs

// aheadReader is a File that can have the system read a part of it in the background.
type aheadReader interface{ readAhead(off int64, n int) }

// ReadAhead has the system begin to read n bytes from off on, where it can: they are needed soon.
func ReadAhead(f File, off int64, n int) {
	if a, ok := f.(aheadReader); ok {
		a.readAhead(off, n)
	}
}
