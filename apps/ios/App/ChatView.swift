import Rove
import SwiftUI

struct ChatView: View {
    @State private var timeline: TimelineModel
    @State private var composer: ComposerModel
    @State private var visible: Set<String> = []
    @State private var top = String?.none
    @State private var isReported = false
    @Environment(\.scenePhase) private var phase

    init(client: Client, id: String) {
        _timeline = State(initialValue: TimelineModel(client: client, conversationId: id))
        _composer = State(initialValue: ComposerModel(client: client, conversationId: id))
    }

    var body: some View {
        VStack {
            ScrollView {
                LazyVStack {
                    ForEach(timeline.items) { item in
                        row(item).onAppear { appeared(item) }.onDisappear { visible.remove(item.id) }
                    }
                }
                .scrollTargetLayout()
                .padding()
            }
            .defaultScrollAnchor(.bottom)
            .scrollPosition(id: $top, anchor: .top)
            HStack {
                if timeline.hasUnseen {
                    Button("First unread") { timeline.showUnread() }
                    Button("Mark as read") { timeline.markRead() }
                }
                if timeline.hasNewer { Button("Newest") { timeline.showNewest() } }
            }
            if !timeline.typing.isEmpty { Text("Typing: \(timeline.typing.joined(separator: ", "))").font(.caption) }
            if let readers = timeline.readers?.unaccepted, !readers.isEmpty {
                Button("Send to the new readers too") { timeline.acceptReaders(readers) }
            }
            ErrorView(model: timeline)
            ErrorView(model: composer)
            if let edit = composer.refusedEdits.first { Button("An edit was refused. Get its text") { composer.recover(edit) } }
            if composer.mode != .new { Button("Cancel") { composer.cancel() } }
            HStack {
                TextField("Message", text: $composer.text)
                Button("Send") { composer.send() }.disabled(!composer.canSend)
            }
            .padding()
        }
        .navigationTitle(timeline.title)
        .alert("Your report was sent", isPresented: $isReported) { Button("OK") {} }
        .onChange(of: timeline.firstUnread) { top = timeline.firstUnread }
        .onChange(of: visible) { reportVisible() }
        .onChange(of: phase) { reportVisible() }
        .task {
            timeline.showUnread()
            await timeline.run()
        }
        .task { await composer.run() }
    }

    private func appeared(_ item: TimelineItem) {
        if item.id == timeline.items.first?.id { timeline.loadOlder() }
        if item.id == timeline.items.last?.id { timeline.loadNewer() }
        visible.insert(item.id)
    }

    private func reportVisible() {
        timeline.setVisible(timeline.items.filter { visible.contains($0.id) }, hasFocus: phase == .active)
    }

    private func row(_ item: TimelineItem) -> some View {
        VStack(alignment: item.isMine ? .trailing : .leading) {
            if !item.isMine && item.notice == nil { Text(item.authorName).font(.caption) }
            if let caution = caution(of: item, inEncrypted: timeline.readers != nil) {
                Text(caution).font(.caption).foregroundStyle(.red)
            }
            Text(text(of: item))
            if !item.reactions.isEmpty { Text(item.reactions.prefix(8).map(\.text).joined(separator: " ")) }
            switch item.delivery {
            case .queued, .sent: Text("Sending").font(.caption)
            case .refused: Button("Not sent. Try again") { timeline.retry(item) }
            case .posted: EmptyView()
            }
        }
        .frame(maxWidth: .infinity, alignment: item.isMine ? .trailing : .leading)
        .contextMenu {
            Button("Reply") { composer.reply(to: item) }
            Button("👍") { timeline.react(item, with: "👍") }
            if !item.reactions.isEmpty { Button("Remove my reactions") { timeline.react(item, with: "") } }
            if item.isMine {
                Button("Edit") { composer.edit(item) }
                Button("Delete") { timeline.delete(item) }
            } else if item.kind == .blocked {
                Button("Unblock") { timeline.unblock(item.author) }
            } else if item.kind == .message {
                Menu("Report") {
                    report(item, "Spam", .spam)
                    report(item, "Harassment", .harassment)
                    report(item, "Illegal content", .illegal)
                    report(item, "Impersonation", .impersonation)
                }
                Button("Block \(item.authorName)", role: .destructive) { timeline.block(item.author) }
            }
        }
    }

    private func report(_ item: TimelineItem, _ title: String, _ reason: ReportReason) -> some View {
        Button(title) { timeline.report(item, reason: reason) { isReported = true } }
    }

    private func text(of item: TimelineItem) -> String {
        if let notice = item.notice { return notice.text }
        return switch item.kind {
        case .message: item.summary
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

/// Returns the line above a message that another person may have written, or above a warning.
func caution(of item: TimelineItem, inEncrypted: Bool) -> String? {
    if item.notice?.isWarning == true { return "Warning" }
    if item.isUnverified { return "Unverified keys" }
    if let note = item.historyNote, note.isWarning { return note.warning }
    return inEncrypted && item.kind == .message && !item.isEncrypted ? "Not encrypted" : nil
}
