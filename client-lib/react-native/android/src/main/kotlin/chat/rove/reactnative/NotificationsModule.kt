package chat.rove.reactnative

import android.app.NotificationManager
import chat.rove.PushTarget
import chat.rove.Rove
import chat.rove.RoveException
import chat.rove.service
import com.facebook.react.bridge.Promise
import com.facebook.react.bridge.ReactApplicationContext

/** Implements src/NativeRoveNotifications.ts with the adapter. */
internal class NotificationsModule(private val context: ReactApplicationContext) :
    NativeRoveNotificationsSpec(context) {
    override fun requestPermission(promise: Promise) {
        promise.resolve(context.service<NotificationManager>().areNotificationsEnabled())
    }

    override fun setFcmToken(token: String, promise: Promise) {
        try {
            PushReceiver.enable(context)
            // expo-notifications would show a push with a preview a second time.
            Rove.open(context).setPush(PushTarget.Fcm(token), preview = false)
            promise.resolve(null)
        } catch (error: RoveException) {
            promise.reject(error)
        }
    }

    override fun pushFailure(promise: Promise) = promise.resolve(Rove.open(context).pushFailure())

    override fun nextTap(promise: Promise) = RoveTaps.next(promise::resolve)

    override fun clear(conversation: String?) = Rove.clearNotifications(context, conversation)
}
