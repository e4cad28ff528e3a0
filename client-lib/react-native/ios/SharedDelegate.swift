import Foundation
import UserNotifications

/// Handles the responses to Rove's notifications, and forwards all other events to a delegate.
final class SharedDelegate: NSObject, UNUserNotificationCenterDelegate {
    /// The notification center holds its delegate only weakly.
    @MainActor static var installed: SharedDelegate?

    private let other: any UNUserNotificationCenterDelegate

    init(other: any UNUserNotificationCenterDelegate) {
        self.other = other
    }

    func userNotificationCenter(
        _ center: UNUserNotificationCenter,
        didReceive response: UNNotificationResponse,
        withCompletionHandler completionHandler: @escaping () -> Void
    ) {
        if RoveApp.handle(response, completionHandler: completionHandler) { return }
        let forwarded: Void? = other.userNotificationCenter?(
            center, didReceive: response, withCompletionHandler: completionHandler
        )
        if forwarded == nil { completionHandler() }
    }

    override func responds(to selector: Selector!) -> Bool {
        super.responds(to: selector) || other.responds(to: selector)
    }

    override func forwardingTarget(for selector: Selector!) -> Any? {
        other
    }
}
