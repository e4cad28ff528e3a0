package chat.rove

import android.content.Context
import android.content.pm.PackageManager
import android.util.Log
import kotlinx.coroutines.CancellationException

internal const val LOG_TAG = "Rove"

internal fun Context.has(permission: String) = checkSelfPermission(permission) == PackageManager.PERMISSION_GRANTED

internal inline fun <reified T : Any> Context.service(): T = checkNotNull(getSystemService(T::class.java))

/** Returns an error whose [obstacle] is [Obstacle.NO_PERMISSION]. */
internal fun noPermission(reason: String) =
    RoveException.Refused(ErrorCode.FORBIDDEN, reason, 0, Obstacle.NO_PERMISSION)

/**
 * Runs work whose errors no screen can show. Logs the error and returns it. Each call to a service
 * of the system may throw a `RuntimeException`, which would end the app.
 */
internal inline fun logged(block: () -> Unit): RoveException? = try {
    block()
    null
} catch (error: RoveException) {
    Log.w(LOG_TAG, error.reason)
    error
} catch (error: RuntimeException) {
    if (error is CancellationException) throw error
    Log.w(LOG_TAG, "a call has failed", error)
    RoveException.Internal(ErrorCode.INTERNAL, "a call has failed: $error").apply { initCause(error) }
}
