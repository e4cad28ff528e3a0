<manifest xmlns:android="http://schemas.android.com/apk/res/android">
    <application>
        <provider
            android:name="chat.rove.reactnative.OpenProvider"
            android:authorities="${applicationId}.rove-open"
            android:exported="false" />
        <!-- `setFcmToken` enables it. Only Google Play services have this permission. -->
        <receiver
            android:name="chat.rove.reactnative.PushReceiver"
            android:enabled="false"
            android:exported="true"
            android:permission="com.google.android.c2dm.permission.SEND">
            <intent-filter>
                <action android:name="com.google.android.c2dm.intent.RECEIVE" />
            </intent-filter>
        </receiver>
    </application>
</manifest>
