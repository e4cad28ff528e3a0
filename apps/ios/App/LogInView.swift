import Rove
import SwiftUI

struct LogInView: View {
    let session: SessionModel
    @State private var server = ""
    @State private var handle = ""
    @State private var password = ""

    var body: some View {
        Form {
            TextField("rove://…", text: $server)
            TextField("Handle", text: $handle)
            SecureField("Password", text: $password)
            Button("Log in") { session.logIn(server: server, handle: handle, password: password) }
            Button("Sign up") { session.signUp(server: server, handle: handle, password: password) }
            Button("Delete stored messages") { session.logOut() }
            ErrorView(model: session)
        }
        .textInputAutocapitalization(.never)
        .autocorrectionDisabled()
        .disabled(session.isBusy)
    }
}
