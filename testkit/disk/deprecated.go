package disk

// RotEntry is a name of an earlier release.
//
// Deprecated: Use [Disk.DamageEntry].
func (d *Disk) RotEntry(group string, index uint64) { d.DamageEntry(group, index) }

// RotHardState is a name of an earlier release.
//
// Deprecated: Use [Disk.DamageHardState].
func (d *Disk) RotHardState(group string) { d.DamageHardState(group) }

// RotSnapshot is a name of an earlier release.
//
// Deprecated: Use [Disk.DamageSnapshot].
func (d *Disk) RotSnapshot(group string, index uint64) { d.DamageSnapshot(group, index) }

// MendSync is a name of an earlier release.
//
// Deprecated: Use [Disk.ClearSyncError].
func (d *Disk) MendSync() { d.ClearSyncError() }
