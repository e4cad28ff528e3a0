/// The content of a composer. Unlike `SavedDraft`, it can be changed.
struct Writing: Equatable, Sendable {
    var text = ""
    var reply: DraftSubject?
    var edit: DraftSubject?
    var editText: String?

    init() {}

    /// Takes the draft of the conversation itself, and not of a thread.
    init(of summary: ConversationSummary) {
        guard let draft = summary.drafts.first(where: { $0.thread == nil }) else { return }
        (text, reply, edit, editText) = (draft.text, draft.reply, draft.edit, draft.editText)
    }

    var saved: SavedDraft { SavedDraft(text: text, reply: reply, edit: edit, editText: editText) }

    var subjects: [DraftSubject] { [edit, reply].compactMap { $0 } }

    /// Puts a text back, before any text that the user has written since.
    mutating func putBack(_ earlier: String?) {
        text = [earlier ?? "", text].filter { !$0.isEmpty }.joined(separator: "\n")
    }

    /// Ends an edit that cannot be finished, and keeps the text that the user has typed.
    mutating func endEdit() {
        putBack(editText)
        (edit, editText) = (nil, nil)
    }
}
