// The app provides the versions of the plugins and of React Native. package.sh adds the sources,
// the manifest entries and the rules of the adapter in client-lib/ffi/kotlin.
plugins {
    id("com.android.library")
    id("org.jetbrains.kotlin.android")
    id("com.facebook.react")
}

android {
    namespace = "chat.rove.reactnative"
    compileSdk = rootProject.findProperty("compileSdkVersion")?.toString()?.toInt() ?: 36
    defaultConfig {
        minSdk = 24
        consumerProguardFiles("consumer-rules.pro")
    }
}

dependencies {
    implementation("com.facebook.react:react-android")
    api("org.jetbrains.kotlinx:kotlinx-coroutines-android:1.8.0")
    implementation("net.java.dev.jna:jna:5.17.0@aar")
}
