// Package partition defines how to talk to the partition manager, [actors.NameRing]: create, delete, list and describe
// topics. [Reply] unwraps its answers. The Client of package ringactor/topic does that and more with plain Go types.
// Most apps need this package only for its errors.
//
// [ListTopics] and [DescribeTopic] are answered from the memory of the node that is asked, which may be a little behind. The admin API reads topics through the
// metadata group instead, page by page and linearizably.
//
// Messages are used by pointer and must not be changed after they were sent.
package partition
