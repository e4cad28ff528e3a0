import org.jetbrains.kotlin.gradle.dsl.JvmDefaultMode
import org.jetbrains.kotlin.gradle.dsl.KotlinVersion

plugins {
    id("com.android.library") version "8.13.0"
    id("org.jetbrains.kotlin.android") version "2.3.20"
    `maven-publish`
}

group = "chat.rove"
version = "0.2.0"

// Fails if a native library is missing. The AAR gets stripped copies.
val nativeFolder: File = layout.buildDirectory.dir("native").get().asFile
val stripLibraries = tasks.register<Exec>("stripLibraries") {
    environment("ANDROID_HOME", android.sdkDirectory)
    commandLine("bash", file("strip.sh"), file("src/main/jniLibs"), nativeFolder)
}

android {
    namespace = "chat.rove"
    compileSdk = 36
    // The adapter needs `MessagingStyle` and `registerDefaultNetworkCallback` of Android 7.
    defaultConfig {
        minSdk = 24
        consumerProguardFiles("consumer-rules.pro")
    }
    sourceSets.getByName("main").jniLibs.setSrcDirs(listOf(nativeFolder.resolve("lib")))
    publishing {
        singleVariant("release") { withSourcesJar() }
    }
}

// A compiler reads only libraries of about its own version, and React Native has Kotlin 2.1.
kotlin {
    jvmToolchain(17)
    coreLibrariesVersion = "2.1.0"
    compilerOptions {
        languageVersion.set(KotlinVersion.KOTLIN_2_1)
        apiVersion.set(KotlinVersion.KOTLIN_2_1)
        // Code that was compiled against a release calls such methods of interfaces.
        jvmDefault.set(JvmDefaultMode.ENABLE)
    }
}

tasks.named("preBuild") { dependsOn(stripLibraries) }

dependencies {
    api("org.jetbrains.kotlinx:kotlinx-coroutines-android:1.8.0")
    // The first version with a native library for pages of 16 KiB.
    implementation("net.java.dev.jna:jna:5.17.0@aar")
}

publishing {
    publications.register<MavenPublication>("release") {
        afterEvaluate { from(components["release"]) }
        artifact(nativeFolder.resolve("symbols.zip")) {
            classifier = "symbols"
            builtBy(stripLibraries)
        }
    }
    // `publishReleasePublicationToFolderRepository` writes a Maven repository, for a release.
    repositories.maven {
        name = "folder"
        url = uri(layout.buildDirectory.dir("maven"))
    }
}
