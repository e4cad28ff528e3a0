import RoveIOS
import SwiftUI

struct RootView: View {
    let rove: RoveApp
    @State private var session: SessionModel

    init(rove: RoveApp) {
        self.rove = rove
        _session = State(initialValue: SessionModel(phone: rove.phone))
    }

    var body: some View {
        VStack {
            if let loss = session.loss {
                Text(loss.warning)
                Button("Delete") { session.acceptLoss() }
                Button("Cancel") { session.cancelLoss() }
            }
            switch session.state {
            case .opening: ProgressView()
            case .loggedOut: LogInView(session: session)
            case let .loggedIn(client): ConversationsView(rove: rove, session: session, client: client)
            case let .failed(error):
                Text(error.advice)
                Button("Try again") { session.open() }
                Button("Log out") { session.logOut() }
            }
        }
        .task { await session.run() }
    }
}
