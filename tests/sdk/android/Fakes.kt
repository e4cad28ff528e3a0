/* The system behind the stubs of `scripts/android/stubs.py`, as far as the adapter uses it. */

@file:JvmName("Fakes")

import android.app.Application
import android.app.Notification
import android.content.Intent
import android.content.pm.PackageManager
import android.net.ConnectivityManager
import java.io.File
import java.util.Collections
import java.util.IdentityHashMap
import java.util.concurrent.ConcurrentHashMap
import java.util.concurrent.CopyOnWriteArrayList

/** The state of the fake device. */
object Device {
    val app = Application()
    val deniedPermissions: MutableSet<String> = ConcurrentHashMap.newKeySet()
    val notifications = ConcurrentHashMap<String, Notification>()

    @Volatile
    var allowsNotifications = true

    @Volatile
    var isRotating = false

    @Volatile
    var job: Any? = null

    lateinit var activities: Application.ActivityLifecycleCallbacks
    lateinit var networks: ConnectivityManager.NetworkCallback
}

private typealias Calls = MutableList<Pair<String, List<Any?>>>

private val calls = Collections.synchronizedMap(IdentityHashMap<Any, Calls>())

private fun callsOf(target: Any): Calls = calls.computeIfAbsent(target) { CopyOnWriteArrayList() }

/** Returns the arguments of each call of a method on this object, or on its builder. */
fun Any.calls(method: String): List<List<Any?>> = callsOf(this).filter { it.first == method }.map { it.second }

/** Returns an argument of the last call of a method. */
fun Any.given(method: String, index: Int = 0): Any = checkNotNull(calls(method).last()[index])

/** Makes an object of a class of Android, also of an abstract one, and records a call on it. */
fun make(name: String, method: String = "", vararg arguments: Any?): Any {
    val type = runCatching { Class.forName("$name\$\$Fake") }.getOrElse { Class.forName(name) }
    return type.getConstructor().newInstance().also { callsOf(it).add(method to arguments.toList()) }
}

private fun Any.extra(name: Any?) = calls("putExtra").lastOrNull { it[0] == name }?.get(1)

/** Each stub calls this. `name` is the class without its package, and the method. */
fun call(self: Any?, name: String, arguments: Array<Any?>): Any? {
    val method = name.substringAfter('.')
    if (self != null) callsOf(self).add(method to arguments.toList())
    val first = arguments.firstOrNull()
    return when (method) {
        "<init>", "jobFinished", "finish", "createNotificationChannel" -> null

        "w" -> 0

        "build" -> make(self!!.javaClass.name.removeSuffix("\$Builder")).also { callsOf(it).addAll(callsOf(self)) }

        "getApplicationContext" -> Device.app

        "getContext" -> Device.app

        "getPackageName" -> "org.example.chat"

        "getNoBackupFilesDir" -> File("no_backup").absoluteFile

        "getSystemService" -> make((first as Class<*>).name)

        "getPackageManager" -> make("android.content.pm.PackageManager")

        "getApplicationInfo" -> make("android.content.pm.ApplicationInfo")

        "loadLabel" -> "The app"

        "checkSelfPermission" -> if (first in Device.deniedPermissions) PackageManager.PERMISSION_DENIED else 0

        "registerActivityLifecycleCallbacks" -> Device::activities.set(first as Application.ActivityLifecycleCallbacks)

        "isChangingConfigurations" -> Device.isRotating

        "getActiveNetwork" -> make("android.net.Network")

        "registerDefaultNetworkCallback" -> Device::networks.set(first as ConnectivityManager.NetworkCallback)

        "schedule" -> 1.also { Device.job = first }

        "cancel" -> if (first is String) Device.notifications.remove(first) else Device::job.set(null)

        "areNotificationsEnabled" -> Device.allowsNotifications

        "notify" -> Device.notifications.put(
            first as String,
            (arguments[2] as Notification).also {
                callsOf(it).add("notify" to arguments.toList())
            },
        )

        "getActiveNotifications" -> Device.notifications.values.map {
            make(
                "android.service.notification.StatusBarNotification",
                "of",
                it,
            ) as android.service.notification.StatusBarNotification
        }.toTypedArray()

        "getNotification" -> self!!.given("of")

        "getTag" -> self!!.given("of").given("notify", 0)

        "getId" -> self!!.given("of").given("notify", 1)

        "recoverBuilder" -> make("android.app.Notification\$Builder", "setStyle", arguments[1]!!.given("setStyle"))

        "getStyle" -> self!!.given("setStyle")

        "getMessages" -> self!!.calls("addMessage").map { it[0] }

        "getText" -> self!!.given("<init>")

        "getExtras" -> self!!.calls("extras").lastOrNull()?.first() ?: make("android.os.Bundle").also {
            callsOf(self).add("extras" to listOf(it))
        }

        "getLong" -> self!!.calls("putLong").lastOrNull { it[0] == first }?.get(1) ?: 0L

        "isGroupConversation" -> self!!.calls("setGroupConversation").lastOrNull()?.first() ?: false

        "getConversationTitle" -> self!!.calls("setConversationTitle").lastOrNull()?.first()

        "createWithResource" -> make("android.graphics.drawable.Icon")

        "optString" -> Regex(
            "\"$first\":\"(\\w*)\"",
        ).find(self!!.given("<init>") as String)?.groupValues?.get(1).orEmpty()

        "getLaunchIntentForPackage" -> Intent()

        "getActivity", "getBroadcast" -> make("android.app.PendingIntent", method, *arguments)

        "getStringExtra", "getCharSequence" -> self!!.extra(first)

        "getResultsFromIntent" -> make(
            "android.os.Bundle",
            "putExtra",
            *first!!.calls("putExtra").last().toTypedArray(),
        )

        "goAsync" -> make("android.content.BroadcastReceiver\$PendingResult").also {
            callsOf(self!!).add("pending" to listOf(it))
        }

        else -> self.also { check(Regex("(set|add|put).*").matches(method)) { "there is no fake of $name" } }
    }
}
