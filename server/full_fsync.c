/* Replaces `fsync` in the server's program on macOS, where it leaves the data in the disk's cache.
 *
 * RocksDB calls `fsync` unless it was compiled with HAVE_FULLFSYNC, which `cargo install` does not
 * define. A flush of the cache after each of our own flushes would not do: a compaction must
 * also write its files before the manifest that names them. */

#include <fcntl.h>

int fsync(int descriptor) { return fcntl(descriptor, F_FULLFSYNC) == -1 ? -1 : 0; }
