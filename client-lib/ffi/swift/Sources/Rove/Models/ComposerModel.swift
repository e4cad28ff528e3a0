import Foundation
import Observation

/// The field in which the user writes a message.
@available(iOS 17, macOS 14, *)
@MainActor @Observable
public final class ComposerModel: ScreenModel {
    /// The kind of post that `send` makes: a new message, a reply or an edit.
    public enum Mode: Equatable, Sendable {
        case new
        case reply(TimelineItem)
        case edit(TimelineItem)
    }

    public private(set) var mode = Mode.new

    /// The text of the field. A change saves the draft, and tells the members that the user types.
    public var text: String {
        get { edited.map { draft.editText ?? $0.text } ?? draft.text }
        set {
            // A text field also sets the same text, for example when it gets the focus.
            guard newValue != text else { return }
            if edited != nil { return change { $0.editText = newValue } }
            typing = !newValue.isEmpty
            change { $0.text = newValue }
        }
    }

    /// False while the text is empty or has only spaces.
    public var canSend: Bool { !text.allSatisfy(\.isWhitespace) }

    /// The own edits that the server has refused. Offer `recover` for each.
    public private(set) var refusedEdits: [RefusedEdit] = []

    private var draft = Writing() {
        didSet { if (draft.edit, draft.reply) != (oldValue.edit, oldValue.reply) { watchSubjects() } }
    }
    /// The messages that `draft` answers and edits, by their ids there.
    private var subjects: [String?: TimelineItem] = [:] {
        didSet { mode = edited.map(Mode.edit) ?? subjects[draft.reply?.id].map(Mode.reply) ?? .new }
    }
    private var edited: TimelineItem? { subjects[draft.edit?.id] }

    private let client: Client
    private let id: String
    /// The stored version from which `draft` comes. `nil` until it is loaded or written.
    @ObservationIgnored private var base: Writing?
    /// The posts that are not stored yet. The stored draft keeps their text until then.
    @ObservationIgnored private var sending = 0
    /// The state that the next save reports to the members.
    @ObservationIgnored private var typing: Bool?
    @ObservationIgnored private var chat: Conversation?
    @ObservationIgnored private var last: Task<Void, Never>?
    @ObservationIgnored private var watcher: Task<Void, Never>?
    @ObservationIgnored private var follower: Task<Void, any Error>?
    @ObservationIgnored private var isSaveQueued = false

    public init(client: Client, conversationId: String) {
        self.client = client
        id = conversationId
    }

    deinit { follower?.cancel() }

    /// Loads the draft, and returns when that is done. The model then follows the stored draft,
    /// also if another window changes it.
    public func run() async {
        await showStored()
        follower = follower ?? Task { [weak self, client, id] in
            for try await _ in try client.changes(of: id) { await self?.showStored() }
        }
    }

    /// Makes the next message a reply.
    public func reply(to item: TimelineItem) {
        subjects[item.id] = item
        change {
            $0.endEdit()
            $0.reply = DraftSubject(id: item.id, position: item.position)
        }
    }

    /// Puts an own message into the field. The draft comes back afterwards.
    public func edit(_ item: TimelineItem) {
        subjects[item.id] = item
        change {
            if $0.edit?.id != item.id { $0.endEdit() }
            $0.edit = DraftSubject(id: item.id, position: item.position)
        }
    }

    /// Ends a reply or an edit.
    public func cancel() {
        change { if edited == nil { $0.reply = nil } else { ($0.edit, $0.editText) = (nil, nil) } }
    }

    /// Moves the text of a refused edit into the draft.
    public func recover(_ edit: RefusedEdit) {
        inOrder { [client, id] chat in
            guard let summary = try chat.summary(), summary.refusedEdits.contains(edit) else { return }
            var draft = Writing(of: summary)
            draft.putBack(edit.text)
            _ = try await client.updateDraft(conversation: id, draft: draft.saved, base: Writing(of: summary).saved)
            try await chat.cancel(item: edit.id)
        }
    }

    /// Queues the message and empties the field. If that fails, the text comes back.
    public func send() {
        guard canSend else { return }
        let (text, reply, edit, known) = (text, draft.reply, edited == nil ? nil : draft.edit, subjects)
        (sending, typing) = (sending + 1, false)
        if edit == nil { (draft.text, draft.reply) = ("", nil) } else { (draft.edit, draft.editText) = (nil, nil) }
        let restore: @MainActor @Sendable () -> Void = {
            self.sending -= 1
            self.subjects.merge(known) { newer, _ in newer }
            self.change {
                if edit != nil, $0.edit == nil { return ($0.edit, $0.editText) = (edit, text) }
                $0.putBack(text)
                $0.reply = $0.reply ?? reply
            }
        }
        inOrder(orElse: restore) { chat in
            let message = text.trimmingCharacters(in: .whitespacesAndNewlines)
            if let edit {
                try await chat.edit(item: edit.id, text: message)
            } else {
                try await chat.send(text: message, replyTo: reply?.id)
            }
            self.sending -= 1
            self.clearError()
            self.saveDraft()
        }
    }

    /// Shows the stored draft, unless the field has changes that the store lacks.
    private func showStored() async {
        await inOrder { chat in self.show(try? chat.summary()) }.value
    }

    private func show(_ summary: ConversationSummary?) {
        guard let summary else { return }
        refusedEdits = summary.refusedEdits
        if sending == 0, draft == base ?? Writing() { (draft, base) = (Writing(of: summary), Writing(of: summary)) }
    }

    /// Looks at the messages of a reply and an edit twice a second. A look reads only memory.
    private func watchSubjects() {
        watcher?.cancel()
        let watched = draft.subjects
        subjects = subjects.filter { id, _ in watched.contains { $0.id == id } }
        guard !watched.isEmpty else { return }
        watcher = Task { [weak self] in
            var seen: [String: [Int64]] = [:]
            repeat {
                // After a failure, the next look tries again.
                for subject in watched { seen[subject.id] = try? await self?.look(at: subject, unless: seen[subject.id]) }
            } while (try? await Task.sleep(for: .milliseconds(500))) != nil && self != nil
        }
    }

    /// Loads a message unless its revision is `seen`, and returns that. The user's text stays.
    private func look(at subject: DraftSubject, unless seen: [Int64]?) async throws -> [Int64] {
        let chat = if let chat { chat } else { try await client.conversation(id: id) }
        let revision: [Int64] = if let position = subject.position {
            try client.revisions(conversation: id, positions: [position])
        } else {
            try chat.summary().map { [Int64($0.queued), $0.refused ?? 0] } ?? []
        }
        if revision == seen { return revision }
        let item = if let position = subject.position {
            try await chat.message(position: position)
        } else {
            try await chat.items(last: 1_000).first { $0.id == subject.id }
        }
        try Task.checkCancellation()
        if item?.kind != .message {
            change {
                if $0.edit == subject { $0.endEdit() }
                if $0.reply == subject { $0.reply = nil }
            }
        } else if item?.text != subjects[subject.id]?.text {
            subjects[subject.id] = item
        }
        return revision
    }

    private func change(_ work: (inout Writing) -> Void) {
        var changed = draft
        work(&changed)
        draft = changed
        saveDraft()
    }

    /// Queues one save for any number of changes.
    private func saveDraft() {
        guard !isSaveQueued else { return }
        isSaveQueued = true
        inOrder(orElse: { self.isSaveQueued = false }) { [self] chat in
            isSaveQueued = false
            if let typing { try chat.setTyping(typing: typing) }
            typing = nil
            guard sending == 0 else { return }
            // A reply that begins before the draft is loaded keeps the stored text.
            let (written, seen) = (draft, base ?? (draft.text.isEmpty ? Writing() : nil))
            _ = try await client.updateDraft(conversation: id, draft: written.saved, base: seen?.saved)
            base = written
            show(try chat.summary())
        }
    }

    /// Runs `work` after the earlier actions, so that messages and drafts keep their order.
    @discardableResult
    private func inOrder(
        orElse undo: @escaping @MainActor @Sendable () -> Void = {},
        _ work: @escaping @MainActor @Sendable (Conversation) async throws -> Void
    ) -> Task<Void, Never> {
        let task = Task { [last] in
            await last?.value
            await attempt {
                do {
                    if chat == nil { chat = try await client.conversation(id: id) }
                    if let chat { try await work(chat) }
                } catch {
                    undo()
                    throw error
                }
            }
        }
        last = task
        return task
    }
}
