package chat.rove.reactnative

import android.app.Activity
import android.app.Application
import android.content.Intent
import android.os.Bundle
import chat.rove.EXTRA_CONVERSATION
import chat.rove.Rove

/** Keeps the last tap on a notification until JavaScript asks for it. */
object RoveTaps {
    private var tapped: String? = null
    private var waiter: ((String) -> Unit)? = null

    /**
     * Reports an intent that may come from a notification. Call it in the activity's `onNewIntent`,
     * because React Native drops the intents that arrive while it starts.
     */
    @JvmStatic
    @Synchronized
    fun report(intent: Intent?) {
        tapped = Rove.conversationOf(intent) ?: return
        // An activity that is created again gets the same intent.
        intent?.removeExtra(EXTRA_CONVERSATION)
        deliver()
    }

    /** Calls `waiter` once. It replaces a waiter from before a reload of the JavaScript. */
    @Synchronized
    internal fun next(waiter: (String) -> Unit) {
        this.waiter = waiter
        deliver()
    }

    private fun deliver() {
        val conversation = tapped ?: return
        val receiver = waiter ?: return
        tapped = null
        waiter = null
        receiver(conversation)
    }
}

/** Reports the tap that has created an activity. */
internal object StartingTaps : Application.ActivityLifecycleCallbacks {
    // Since Android 10. Many apps hide their saved state from `onActivityCreated`.
    override fun onActivityPreCreated(activity: Activity, saved: Bundle?) {
        if (saved != null) activity.intent?.removeExtra(EXTRA_CONVERSATION)
    }

    override fun onActivityCreated(activity: Activity, saved: Bundle?) {
        val intent = activity.intent ?: return
        // Android repeats an old intent for a restored activity, and for one from the recent apps.
        val isOld = saved != null || (intent.flags and Intent.FLAG_ACTIVITY_LAUNCHED_FROM_HISTORY) != 0
        if (!isOld) RoveTaps.report(intent)
    }

    override fun onActivityStarted(activity: Activity) = Unit

    override fun onActivityResumed(activity: Activity) = Unit

    override fun onActivityPaused(activity: Activity) = Unit

    override fun onActivityStopped(activity: Activity) = Unit

    override fun onActivitySaveInstanceState(activity: Activity, state: Bundle) = Unit

    override fun onActivityDestroyed(activity: Activity) = Unit
}
