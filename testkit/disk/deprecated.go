package disk

// Deprecated: Use [Disk.DamageEntry].
func (d *Disk) RotEntry(group string, index uint64) { d.DamageEntry(group, index) }

// Deprecated: Use [Disk.DamageHardState].
func (d *Disk) RotHardState(group string) { d.DamageHardState(group) }

// Deprecated: Use [Disk.DamageSnapshot].
func (d *Disk) RotSnapshot(group string, index uint64) { d.DamageSnapshot(group, index) }

// Deprecated: Use [Disk.ClearSyncError].
func (d *Disk) MendSync() { d.ClearSyncError() }
