// The screen of a conversation, with SwiftUI for iOS 16. An example for the use of Rove; it was
// never compiled on a Mac.

import Rove
import SwiftUI

struct ChatScreen: View {
    let client: Client
    /// The id of the conversation.
    let id: String

    @State private var chat: Conversation?
    @State private var timeline: TimelineFeed?
    @State private var items: [TimelineItem] = []
    @State private var isSomebodyTyping = false
    @State private var text = ""
    @State private var failure: String?

    var body: some View {
        VStack {
            ScrollViewReader { scroll in
                List(items) { item in
                    Line(item: item) { act { try await $0.retry(item: item.id) } }
                        .onAppear { if item.id == items.first?.id { older() } }
                }
                .onChange(of: items.last?.id) { scroll.scrollTo($0, anchor: .bottom) }
            }
            if isSomebodyTyping { Text("…") }
            if let failure { Text(failure).foregroundColor(.red) }
            HStack {
                TextField("Message", text: $text)
                Button("Send", action: send).disabled(text.isEmpty)
            }
            .padding()
        }
        // SwiftUI cancels this task when the screen disappears. The loops then end.
        .task { await follow() }
        .onChange(of: text) { text in
            try? chat?.setTyping(typing: !text.isEmpty)
            act { try await $0.saveDraft(text: text) }
        }
    }

    private func follow() async {
        do {
            let chat = try await client.conversation(id: id)
            self.chat = chat
            text = try chat.draft()
            async let people: Void = followPeople(chat)
            let timeline = try await chat.timeline()
            self.timeline = timeline
            for try await list in timeline {
                items = list
                if let last = list.last { try await chat.markRead(item: last.id) }
            }
            try await people
        } catch {
            failure = error.localizedDescription
        }
    }

    private func followPeople(_ chat: Conversation) async throws {
        for try await people in try chat.people() {
            isSomebodyTyping = people.contains(where: \.isTyping)
        }
    }

    private func send() {
        let message = text
        text = ""
        act { try await $0.send(text: message) }
    }

    /// Loads older messages from the device or the server. Without a network, the app tries again
    /// when the user scrolls there.
    private func older() {
        Task { try? await timeline?.older(items: 50) }
    }

    /// Runs an action on the conversation. It completes even if the user leaves the screen.
    private func act(_ work: @escaping (Conversation) async throws -> Void) {
        guard let chat else { return }
        Task {
            do {
                try await work(chat)
            } catch {
                failure = error.localizedDescription
            }
        }
    }
}

private struct Line: View {
    let item: TimelineItem
    let retry: () -> Void

    var body: some View {
        VStack(alignment: item.isMine ? .trailing : .leading) {
            if !item.isMine { Text(item.authorName).font(.caption) }
            Text(text)
            if !item.reactions.isEmpty { Text(item.reactions.map(\.text).joined(separator: " ")) }
            switch item.delivery {
            case .queued, .sent: Text("Sending").font(.caption)
            case .refused: Button("Not sent. Try again", action: retry)
            case .posted: EmptyView()
            }
        }
        .frame(maxWidth: .infinity, alignment: item.isMine ? .trailing : .leading)
    }

    private var text: String {
        switch item.kind {
        case .message: item.text
        case .deleted: "Message deleted"
        case .blocked: "Message of a blocked account"
        case .created: "The conversation begins"
        case .membersChanged, .rolesChanged: "The members have changed"
        case .settingsChanged: "\(item.authorName) \(item.text)"
        case .titleChanged: "The group is now called \(item.text)"
        case .missing: "Earlier messages are not here"
        case .unknown: "Update the app to see this"
        }
    }
}
