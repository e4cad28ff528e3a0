package chat.rove.reactnative

import com.facebook.react.BaseReactPackage
import com.facebook.react.bridge.NativeModule
import com.facebook.react.bridge.ReactApplicationContext
import com.facebook.react.module.model.ReactModuleInfo
import com.facebook.react.module.model.ReactModuleInfoProvider

private const val NAME = NativeRoveNotificationsSpec.NAME

/** Registers the module for notifications. Autolinking registers the C++ module through CMake. */
class RovePackage : BaseReactPackage() {
    override fun getModule(name: String, reactContext: ReactApplicationContext): NativeModule? =
        if (name == NAME) NotificationsModule(reactContext) else null

    override fun getReactModuleInfoProvider(): ReactModuleInfoProvider {
        val info = ReactModuleInfo(
            name = NAME,
            className = NotificationsModule::class.java.name,
            canOverrideExistingModule = false,
            needsEagerInit = false,
            isCxxModule = false,
            isTurboModule = true,
        )
        return ReactModuleInfoProvider { mapOf(NAME to info) }
    }
}
