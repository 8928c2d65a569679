package config

// FitMemory chooses what has no value yet by how much memory the node may use, in bytes. It lowers
// the largest request where that much could not be read, and lower says so.
func (c *Config) FitMemory(available int64) (lower bool) {
	c.Memory = available
	asked := c.MaxRequestBytes
	c.MaxRequestBytes = int32(max(int64(c.MaxMessageBytes), min(int64(asked), available/4)))
	if c.RequestMemory == 0 {
		c.RequestMemory = max(int64(c.MaxMessageBytes), min(int64(c.MaxRequestBytes), available/8))
	}
	return c.MaxRequestBytes < asked
}

// GroupMemory is how many bytes consumer groups may take on each node, with their offsets. 0 is any
// number: the node does not know how much memory there is.
func (c *Config) GroupMemory() int64 { return c.Memory / 8 }

// Producers is how many producers each node may know for long: those that fit into a sixteenth of the memory. One counts in each partition
// that it has written to. 0 is any number, as for GroupMemory.
func (c *Config) Producers() int64 {
	const each = 128 // bytes: 70 to 90 after one batch, and 64 more after the next ones
	return c.Memory / 16 / each
}

// TransactionalIDs is how many transactional ids each node may know: those that fit into a sixteenth of the memory. 0 is any number, as
// for GroupMemory.
func (c *Config) TransactionalIDs() int64 {
	const each = 512 // bytes, with everything that refers to an id
	return c.Memory / 16 / each
}
