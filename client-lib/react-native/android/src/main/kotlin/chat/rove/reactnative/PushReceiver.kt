package chat.rove.reactnative

import android.content.BroadcastReceiver
import android.content.ComponentName
import android.content.Context
import android.content.Intent
import android.content.pm.PackageManager
import chat.rove.Rove
import org.json.JSONException
import org.json.JSONObject
import kotlin.concurrent.thread

/** The members of a push; see "The form of a push" in spec/http.md. */
private val MEMBERS = listOf("content", "sound", "badge", "title", "body")

/**
 * Shows the pushes of a Rove server, without JavaScript.
 *
 * An app has only one `FirebaseMessagingService`, which expo-notifications or React Native Firebase
 * owns. The broadcast that starts this service reaches every receiver of the app.
 */
internal class PushReceiver : BroadcastReceiver() {
    override fun onReceive(context: Context, intent: Intent) {
        if (intent.getStringExtra("message_type") == "deleted_messages") {
            Rove.showMissedPushes(context)
            return
        }
        if (!isFromRove(intent)) return
        val data = MEMBERS.mapNotNull { name -> intent.getStringExtra(name)?.let { name to it } }.toMap()
        val pending = goAsync()
        thread(name = "rove-push") {
            try {
                Rove.showPush(context, data)
            } finally {
                pending.finish()
            }
        }
    }

    private fun isFromRove(intent: Intent): Boolean = try {
        val content = JSONObject(intent.getStringExtra("content").orEmpty())
        content.has("conversation") && content.has("push")
    } catch (_: JSONException) {
        false
    }

    companion object {
        /** Enables the receiver for good. An app that uses Firebase only for itself never does. */
        fun enable(context: Context) {
            val receiver = ComponentName(context, PushReceiver::class.java)
            val enabled = PackageManager.COMPONENT_ENABLED_STATE_ENABLED
            if (context.packageManager.getComponentEnabledSetting(receiver) == enabled) return
            context.packageManager.setComponentEnabledSetting(receiver, enabled, PackageManager.DONT_KILL_APP)
        }
    }
}
