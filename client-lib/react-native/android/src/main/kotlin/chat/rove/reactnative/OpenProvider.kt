package chat.rove.reactnative

import android.app.Application
import android.content.ContentProvider
import android.content.ContentValues
import android.content.Context
import android.content.pm.PackageManager
import android.database.Cursor
import android.net.Uri
import chat.rove.NotificationStyle
import chat.rove.Rove

/** The meta-data in which an app, or the plugin of expo-notifications, names its icon. */
private const val FIREBASE_ICON = "com.google.firebase.messaging.default_notification_icon"

/**
 * Opens the adapter, and provides no content. Android creates it before `Application.onCreate`, so
 * the phone exists before JavaScript runs.
 */
internal class OpenProvider : ContentProvider() {
    override fun onCreate(): Boolean {
        val app = checkNotNull(context).applicationContext
        useFirebaseIcon(app)
        Rove.open(app)
        (app as? Application)?.registerActivityLifecycleCallbacks(StartingTaps)
        return true
    }

    private fun useFirebaseIcon(app: Context) {
        val info = app.packageManager.getApplicationInfo(app.packageName, PackageManager.GET_META_DATA)
        val icon = info.metaData?.getInt(FIREBASE_ICON) ?: 0
        if (icon != 0) Rove.notificationStyle = NotificationStyle(icon = icon)
    }

    override fun query(
        uri: Uri,
        columns: Array<String>?,
        where: String?,
        values: Array<String>?,
        order: String?,
    ): Cursor? = null

    override fun getType(uri: Uri): String? = null

    override fun insert(uri: Uri, row: ContentValues?): Uri? = null

    override fun update(uri: Uri, row: ContentValues?, where: String?, values: Array<String>?) = 0

    override fun delete(uri: Uri, where: String?, values: Array<String>?) = 0
}
