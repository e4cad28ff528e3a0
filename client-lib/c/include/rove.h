/* The C API of Rove: open a client, call it by name, cancel a call, close it.
 *
 * Arguments and results are JSON in UTF-8. calls.d.ts lists the calls, and docs/sdk/c.md has an
 * example.
 *
 * Ownership
 *   The library copies each text before the function returns. The text that a callback gets belongs
 *   to the library, and is valid until the callback returns. There is nothing to free, except that
 *   each client needs one rove_close. The library never reads or frees a context.
 *
 * Threads
 *   Any thread may call any function, also a callback. No function waits for the disk or the network.
 *   Each client has one thread of its own. Its calls start there in the order in which they were
 *   made, and their callbacks run there, one at a time and possibly before rove_call has returned.
 *   A callback that blocks delays the other calls of its client, but not its connection. It must
 *   not wait for another callback of that client, throw an exception, or call longjmp.
 *   The library does not work in a fork of a process that has used it, and cannot be unloaded.
 *
 * Errors
 *   If a function returns anything but ROVE_OK, it has done nothing, and no callback follows.
 *   After ROVE_OK, the callback runs exactly once. It gets all other errors: invalid JSON, a wrong
 *   argument, a refusal of the server, and a panic of the library, which has the kind "internal".
 */

#ifndef ROVE_H
#define ROVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Numbers of clients and calls. They are never 0, and never used twice in a process. */
typedef uint64_t rove_client;
typedef uint64_t rove_call_id;

/* A later version may add values. */
typedef int32_t rove_status;
enum {
    ROVE_OK = 0,
    /* A pointer is NULL that must not be. */
    ROVE_NULL_ARGUMENT = 1,
    /* The client is closed, or has never existed. */
    ROVE_CLOSED = 2,
    /* The client has 8,192 unanswered calls. Wait for some. */
    ROVE_BUSY = 3,
    /* The system has refused a thread, or the library has a bug. */
    ROVE_INTERNAL = 4
};

/* Receives the result of a call, or an error such as
 * {"kind": "offline", "code": "unavailable", "message": "...", "retryAfterMs": 0}.
 * `json` has `length` bytes, and a NUL after them. */
typedef void (*rove_callback)(void *context, bool is_error, const char *json, size_t length);

/* Creates a client, and writes its number to `client`. Its first call must log in, or be "attach".
 *
 * `options` is a JSON object. If it is invalid, each call fails with the reason.
 *   "store"            the path of a file, which is created if needed. Clients of one process share
 *                      a store. Without it, the client uses the Phone of the Kotlin or Swift adapter.
 *   "app"              optional: the name and version of the program, for the server's logs
 *   "deviceName"       optional: the name of this device in the account's list of devices
 *   "askAboutReaders"  optional: as in the TypeScript library
 *   "ignoreUnknownFields"
 *                      optional: true lets calls have further fields. It is for a wrapper whose
 *                      compiler checks the arguments */
rove_status rove_open(const char *options, rove_client *client);

/* Starts the call `name`. `arguments` is a JSON object, or NULL for none. If `call` is not NULL, it
 * gets the number for rove_cancel, before the callback can run. */
rove_status rove_call(rove_client client, const char *name, const char *arguments, rove_callback callback,
                      void *context, rove_call_id *call);

/* Stops a call. Its callback gets an error with the code "cancelled", unless the call ends first.
 * A call that changes something may still have taken effect. A cancelled "next" loses no changes.
 * It is no error if the call has ended. */
rove_status rove_cancel(rove_client client, rove_call_id call);

/* Closes a client. Its number is invalid at once. Calls that wait for a feed, a post, a download or
 * the first sync fail with the kind "closed". The others have 2 s to end, and then fail too,
 * but may still take effect like a cancelled call.
 *
 * `callback` may be NULL. It is the last callback of the client, and gets "null". The store is then
 * closed, unless another client or the adapter uses it. Unsent messages stay in the store. A login
 * that was cut off frees the store a moment later, and the next login waits for that. */
rove_status rove_close(rove_client client, rove_callback callback, void *context);

#ifdef __cplusplus
}
#endif

#endif
