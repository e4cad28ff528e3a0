import Rove
import SwiftUI

/// Shows the error of a model until the user taps it.
struct ErrorView: View {
    let model: ScreenModel

    var body: some View {
        if let error = model.error {
            Button(error.advice) { model.clearError() }.foregroundStyle(.red)
            if error.risk != nil { Button("Continue anyway", role: .destructive) { model.acceptRisk() } }
        }
    }
}

extension RoveError {
    var advice: String {
        switch obstacle {
        case .secretsLocked?: "Unlock your phone."
        case .diskFull?: "Your phone is full. Delete some files."
        default: reason
        }
    }
}
