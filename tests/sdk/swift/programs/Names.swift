// Must compile: an app uses the notifications of both Foundation and Rove, as the guide advises.

import Foundation
import RoveIOS

typealias Notification = Foundation.Notification

extension Notification.Name {
    static let pushed = Notification.Name("pushed")
}

func announcement(of push: RoveNotification) -> Notification {
    Notification(name: .pushed, object: push as Rove.Notification)
}
