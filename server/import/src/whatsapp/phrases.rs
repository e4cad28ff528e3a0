//! The words of WhatsApp in its common languages. Lists of words are in lower case.

/// No text of WhatsApp's own that is looked up here has more bytes.
const LONGEST: usize = 400;

fn has_any(text: &str, words: &str) -> bool {
    text.len() <= LONGEST && {
        let text = text.to_lowercase();
        words.split('|').any(|word| text.contains(word))
    }
}

fn is_any(text: &str, phrases: &str) -> bool {
    text.len() <= LONGEST && {
        let text = text.trim_end_matches(['.', '。', '।']).to_lowercase();
        phrases.split('|').any(|phrase| phrase == text)
    }
}

const OMITTED: &str = "omitted|ausgeschlossen|weggelassen|ausgelassen|omitid|omis|absent|retiré|ocult|omess|\
    weggelaten|dahil edilmedi|tidak disertakan|pominięt|utelämna|utelatt|udeladt|vynech|jätet|не включен|без медиа|\
    без файл|пропущен|отсутству|não revelado|استبعاد|لم يتم إدراج|حذف شد|לא נכלל|הושמט|के बिना|省略|忽略|略去|なし|\
    含まれていません|제외|생략|bỏ qua|ไม่มีสื่อ";

/// Tests the text of `<Media omitted>`.
pub(super) fn is_omitted(inside: &str) -> bool {
    let is_short = inside.contains(' ') && inside.split(' ').count() <= 4 && !inside.contains([':', '=']);
    has_any(inside, OMITTED) || (is_short && has_any(inside, "media|média|mídia|medi|медиа|медіа|медији|πολυμέσ"))
}

/// Tests a text such as `image omitted`, which people could also write.
pub(super) fn is_omitted_kind(text: &str) -> bool {
    const KINDS: &str = "image|video|audio|sticker|gif|document|contact card|video note|video message|bild|dokument|\
        kontaktkarte|videonachricht|imagen|documento|vidéo|imagem|vídeo|áudio|figurinha|immagine|afbeelding";
    text.rsplit_once(' ').is_some_and(|(kind, word)| is_any(kind, KINDS) && has_any(word, OMITTED))
}

/// Tests the label of `name (file attached)` or `<attached: name>`.
pub(super) fn is_attached(label: &str) -> bool {
    const ATTACHED: &str = "attached|angehängt|anhang|adjunto|joint|anexado|anexo|allegato|bijgevoegd|bijlage|ekli|\
        eklendi|terlampir|załącz|bifogad|vedlagt|vedhæftet|liitetty|přiložen|добавлен|прикреплен|вкладен|مرفق|پیوست|\
        מצורף|अटैच|附件|添付|첨부|đính kèm|แนบ";
    label.split(' ').count() <= 4 && has_any(label, ATTACHED)
}

/// Tests the text of `<This message was edited>`.
pub(super) fn is_edited(inside: &str) -> bool {
    const EDITED: &str = "was edited|bearbeitet|editó|editad|modifié|modificato|bewerkt|düzenlendi|diedit|edytowan|\
        redigera|redigere|muokat|upraven|изменено|отредактирован|змінено|تعديل|ویرایش|נערכה|एडिट|编辑|編輯|編集|\
        수정|chỉnh sửa|แก้ไข";
    has_any(inside, EDITED)
}

pub(super) fn is_deleted(text: &str) -> bool {
    const DELETED: &str = "this message was deleted|you deleted this message|this message was deleted by admin|\
        you deleted this message as admin|diese nachricht wurde gelöscht|du hast diese nachricht gelöscht|\
        se eliminó este mensaje|eliminaste este mensaje|este mensaje fue eliminado|ce message a été supprimé|\
        vous avez supprimé ce message|mensagem apagada|esta mensagem foi apagada|você apagou esta mensagem|\
        esta mensagem foi eliminada|questo messaggio è stato eliminato|hai eliminato questo messaggio|\
        dit bericht is verwijderd|je hebt dit bericht verwijderd|u hebt dit bericht verwijderd|bu mesaj silindi|\
        bu mesajı sildiniz|bu mesajı sildin|pesan ini dihapus|pesan ini telah dihapus|anda menghapus pesan ini|\
        ta wiadomość została usunięta|данное сообщение удалено|это сообщение удалено|вы удалили данное сообщение|\
        вы удалили это сообщение|تم حذف هذه الرسالة|لقد حذفت هذه الرسالة|הודעה זו נמחקה|ההודעה הזו נמחקה|\
        מחקת את ההודעה הזו|यह मैसेज डिलीट कर दिया गया|这条消息已被删除|此消息已删除|此訊息已刪除|\
        このメッセージは削除されました|삭제된 메시지입니다";
    is_any(text, DELETED)
}

/// Tests for the entries of Android that have an author, but no content.
pub(super) fn is_withheld(text: &str) -> bool {
    const WITHHELD: &str = "waiting for this message|live location shared|missed voice call|missed video call|\
        missed group voice call|missed group video call|live-standort wird geteilt|verpasster sprachanruf|\
        verpasster videoanruf|llamada perdida|videollamada perdida|appel vocal manqué|appel vidéo manqué|\
        chamada de voz perdida|chamada de vídeo perdida|wachten op dit bericht|cevapsız sesli arama|\
        cevapsız görüntülü arama";
    is_any(text, WITHHELD)
}

/// Tests for the notice at the start of each chat.
pub(super) fn is_about_encryption(text: &str) -> bool {
    const ENCRYPTED: &str = "calls are end-to-end encrypted|secured with end-to-end encryption|\
        anrufe sind ende-zu-ende|cifrados de extremo a extremo|chiffrés de bout en bout|\
        protegidas com a criptografia de ponta a ponta|crittografati end-to-end|end-to-end versleuteld|\
        uçtan uca şifrelidir|terenkripsi secara end-to-end|защищены сквозным шифрованием";
    has_any(text, ENCRYPTED)
}

/// Returns the chat in the name of an export, such as `WhatsApp Chat with Dock`.
pub(super) fn chat_name(file: &str) -> Option<String> {
    const LINKS: [&str; 15] =
        ["-", "–", "with", "mit", "con", "avec", "com", "met", "med", "z", "s", "с", "з", "dengan", "với"];
    let file = if file.contains(' ') { file.to_owned() } else { file.replace('_', " ") };
    let (before, after) = file.split_once("WhatsApp")?;
    let links = LINKS.iter().chain(&["مع", "עם"]).filter_map(|link| {
        let link = format!(" {link} ");
        after.find(&link).filter(|at| *at <= 20).map(|at| (at, &after[at + link.len()..]))
    });
    let in_front = || {
        let ends = [" ile ", "との", "的 ", "的", "님과 "];
        ends.iter().find_map(|end| before.strip_suffix(end)).map(|name| name.trim_start_matches(['与', '與']))
    };
    let name = links.min().map(|(_, name)| name).or_else(in_front)?.trim();
    (!name.is_empty()).then(|| name.to_owned())
}

/// Returns whether a text opens a quote that it does not close.
pub(super) fn ends_in_quote(text: &str) -> bool {
    text.chars().filter(|letter| "\"“”„«»「」".contains(*letter)).count() % 2 == 1
}

// In the patterns of notices, `*` is a name or a list of names, and the case counts. Any words may
// precede a pattern that does not begin with `*`.
pub(super) const LEFT: &str = "* left|* left the group|* was removed|* were removed|* hat die Gruppe verlassen|\
    * hast die Gruppe verlassen|* wurde entfernt|* salió del grupo|* salió|* est parti(e)|* est parti·e|\
    * a quitté le groupe|* saiu|* saiu do grupo|* ha abbandonato|* heeft de groep verlaten|* покинул(-а) группу|\
    * вышел(-ла)|* keluar|* ayrıldı| removed *| hat * entfernt| hast * entfernt| eliminó a *|Eliminaste a *| \
    a retiré *| avez retiré *| removeu *| ha rimosso *| heeft * verwijderd| mengeluarkan *";
pub(super) const CAME: &str = "* joined using this group's invite link|* joined using a group link|\
    * joined from the community|* joined|* was added|* were added| added *| hat * hinzugefügt| hast * hinzugefügt|\
    añadió a *|Añadiste a *| a ajouté *| avez ajouté *| adicionou *| ha aggiunto *| heeft * toegevoegd| menambahkan *";
/// The old number precedes these.
pub(super) const RENUMBERED: &str = " changed to *| hat zu * gewechselt| cambió a *| mudou para *";
/// The words between the names of a list.
pub(super) const SEPARATORS: [&str; 11] =
    [", and ", ", dan ", ", ", " and ", " und ", " y ", " e ", " et ", " en ", " dan ", " & "];

/// Returns the text before the pattern and the text for `*`, for each way to read a notice.
pub(super) fn readings<'a>(notice: &'a str, patterns: &'static str) -> Vec<(&'a str, &'a str)> {
    /// A name may contain the words of a pattern, but hardly more often than this.
    const REPEATS: usize = 4;
    let mut found = Vec::new();
    for (before, after) in patterns.split('|').filter_map(|pattern| pattern.split_once('*')) {
        match notice.strip_suffix(after).or_else(|| notice.strip_suffix('.')?.strip_suffix(after)) {
            Some(start) if before.is_empty() => found.push(("", start)),
            Some(start) => found.extend(
                start.match_indices(before).take(REPEATS).map(|(at, _)| (&start[..at], &start[at + before.len()..])),
            ),
            None => {}
        }
    }
    found.retain(|(before, _)| !ends_in_quote(before));
    found
}

/// Tests for the word with which a notice names the owner of the phone.
pub(super) fn is_owner(name: &str) -> bool {
    is_any(name, "you|du|dich|você|anda")
}

/// Tests for a notice that no direct chat has. The word "group" alone may be a part of a name.
pub(super) fn is_about_group(notice: &str) -> bool {
    const GROUP: &str = "created group|this group|the group|changed the subject|now an admin|no longer an admin|\
        requested to join|die gruppe|diese gruppe|den betreff|gruppenbild|gruppenbeschreibung|gruppennamen|el grupo|\
        este grupo|cambió el asunto|le groupe|ce groupe|criou o grupo|il gruppo|questo gruppo|de groep|deze groep|\
        membuat grup|grubunu oluştur|группу";
    has_any(notice, GROUP) || (!is_harmless(notice) && [LEFT, CAME].iter().any(|all| !readings(notice, all).is_empty()))
}

/// Tests for a notice that changes no members.
pub(super) fn is_harmless(notice: &str) -> bool {
    const HARMLESS: &str = "created group|created this group|created the group|changed the subject|changed the group|\
        changed this group|deleted this group's|deleted the group |changed the settings|reset this group's|\
        security code|pinned a message|disappearing messages|message timer|now an admin|no longer an admin|\
        started a call|voice call|video call|is a contact|requested to join|sicherheitsnummer|den betreff|gruppenbild|\
        gruppenbeschreibung|gruppennamen|“ erstellt|\" erstellt|gruppe erstellt|selbstlöschende|sprachanruf|videoanruf|\
        creó el grupo|cambió el asunto|cambió el ícono|cambió la descripción|código de seguridad|a créé le groupe|\
        code de sécurité|criou o grupo|código de segurança|ha creato il gruppo|codice di sicurezza|beveiligingscode";
    has_any(notice, HARMLESS) || is_about_encryption(notice)
}
