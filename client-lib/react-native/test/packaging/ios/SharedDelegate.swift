import Foundation
import UserNotifications

/// Stands in for the package's class of this name, which needs the Objective-C runtime.
final class SharedDelegate: NSObject, UNUserNotificationCenterDelegate {
    @MainActor static var installed: SharedDelegate?

    init(other: any UNUserNotificationCenterDelegate) {}

    func userNotificationCenter(
        _ center: UNUserNotificationCenter,
        didReceive response: UNNotificationResponse,
        withCompletionHandler completionHandler: @escaping () -> Void
    ) {}
}
