plugins {
    id("com.android.library") version "8.13.0"
    id("org.jetbrains.kotlin.android") version "2.3.20"
    `maven-publish`
}

group = "chat.rove"
version = "0.1.2"

// The Kotlin part of the certificate check is not in Maven Central. Its classes and its network
// security config become a part of this library, so that apps need no further repository.
val verifier: Configuration by configurations.creating
val verifierFolder: File = layout.buildDirectory.dir("verifier").get().asFile
val unpackVerifier = tasks.register<Sync>("unpackVerifier") {
    from(provider { zipTree(verifier.singleFile) })
    include("classes.jar", "res/**")
    rename("classes.jar", "rustls-platform-verifier.jar")
    into(verifierFolder)
}

android {
    namespace = "chat.rove"
    compileSdk = 36
    // The generated code calls Reference.reachabilityFence, which exists since Android 9.
    defaultConfig {
        minSdk = 28
        consumerProguardFiles("consumer-rules.pro")
    }
    sourceSets.getByName("main").res.srcDir(verifierFolder.resolve("res"))
    publishing {
        singleVariant("release") { withSourcesJar() }
    }
}

kotlin { jvmToolchain(17) }

tasks.named("preBuild") { dependsOn(unpackVerifier) }

dependencies {
    api("org.jetbrains.kotlinx:kotlinx-coroutines-android:1.8.0")
    // The first version with a native library for pages of 16 KiB.
    implementation("net.java.dev.jna:jna:5.17.0@aar")
    // The same version as the crate rustls-platform-verifier-android in Cargo.lock.
    verifier("org.rustls:rustls-platform-verifier:0.2.0@aar")
    implementation(files(verifierFolder.resolve("rustls-platform-verifier.jar")).builtBy(unpackVerifier))
}

publishing {
    publications.register<MavenPublication>("release") {
        afterEvaluate { from(components["release"]) }
    }
    // `publishReleasePublicationToFolderRepository` writes a Maven repository, for a release.
    repositories.maven {
        name = "folder"
        url = uri(layout.buildDirectory.dir("maven"))
    }
}
