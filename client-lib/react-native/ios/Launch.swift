import Foundation
import UserNotifications

extension RoveApp {
    /// Starts Rove like `open`. Call it in `application(_:didFinishLaunchingWithOptions:)`, before
    /// React Native starts.
    ///
    /// If a library such as expo-notifications is already the delegate of the notification center,
    /// that library keeps all events except the responses to Rove's notifications.
    public static func openForReactNative(appGroup: String? = nil, showsPreviews: Bool = false) {
        guard current == nil else { return }
        let center = UNUserNotificationCenter.current()
        if let other = center.delegate {
            SharedDelegate.installed = SharedDelegate(other: other)
            center.delegate = SharedDelegate.installed
        }
        open(appGroup: appGroup, showsPreviews: showsPreviews)
    }
}
