plugins {
    id("com.android.application") version "8.13.0"
    id("org.jetbrains.kotlin.android") version "2.3.20"
}

android {
    namespace = "org.example.chat"
    compileSdk = 36
    defaultConfig {
        minSdk = 24
        targetSdk = 36
    }
    // Shrunk like a release, so that the smoke test also checks the library's rules for R8.
    buildTypes.create("smoke") {
        isMinifyEnabled = true
        proguardFiles(getDefaultProguardFile("proguard-android-optimize.txt"))
        signingConfig = signingConfigs.getByName("debug")
        matchingFallbacks += "release"
    }
}

kotlin { jvmToolchain(17) }

dependencies {
    implementation("chat.rove:rove-android:0.2.0")
}
