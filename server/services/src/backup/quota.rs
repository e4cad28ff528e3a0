//! Recognises the answer of a bucket that is full. Stores share no status and no code for this.

/// Words of such an answer, in small letters and without spaces.
const FULL: [&str; 10] = [
    "quota",
    "storagefull",
    "storagecap",
    "storagelimit",
    "insufficientstorage",
    "insufficientcapacity",
    "maxsizeexceeded",
    "nospaceleft",
    "notenoughspace",
    "outofspace",
];
/// Words of quotas that a deletion does not help against.
const TRAFFIC: [&str; 8] =
    ["throttl", "slowdown", "ratelimit", "requestrate", "persecond", "bandwidth", "egress", "transaction"];

/// Returns the store's answer, if `error` says that a write has failed for lack of space. The
/// library has the method and the HTTP status only in its text.
pub(super) fn full_answer(error: &str) -> Option<&str> {
    let (request, answer) = error.split_once("status code: ")?;
    // The rest of the XML has the names of the bucket and the object, which may be any words.
    let element = |name| Some(answer.split_once(&format!("<{name}>"))?.1.split_once("</")?.0);
    let said = element("Code").map_or(answer.to_owned(), |code| [code, element("Message").unwrap_or("")].concat());
    let said = said.to_ascii_lowercase().replace(|letter: char| !letter.is_ascii_alphabetic(), "");
    let has = |words: &[&str]| words.iter().any(|word| said.contains(word));
    let is_full = answer.starts_with("507") || (has(&FULL) && !has(&TRAFFIC) && !answer.starts_with("429"));
    (is_full && request.contains("Error performing PUT")).then_some(answer)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_full(method: &str, status: u16, body: &str) -> bool {
        let request = format!("Error performing {method} http://s3/quota/catalog in 1ms");
        full_answer(&format!("{request} - Server returned non-2xx status code: {status} Reason: {body}")).is_some()
    }

    fn xml(code: &str, message: &str) -> String {
        format!("<Error><Code>{code}</Code><Message>{message}</Message><BucketName>quota</BucketName></Error>")
    }

    #[test]
    fn the_answers_of_full_stores_are_recognised_only_for_writes() {
        for (status, body) in [
            (403, xml("QuotaExceeded", "")),
            (400, xml("XMinioAdminBucketQuotaExceeded", "Bucket quota exceeded")),
            (507, xml("XMinioStorageFull", "")),
            (507, String::new()),
            (403, xml("AccessDenied", "Cannot upload files, storage cap exceeded.")),
            (403, r#"{"code": "storage_cap_exceeded"}"#.to_owned()),
            (400, xml("StorageLimitExceeded", "")),
            (409, xml("BucketMaxSizeExceeded", "")),
            (413, "Upload exceeds quota.".to_owned()),
            (500, xml("InternalError", "write: no space left on device")),
        ] {
            assert!(is_full("PUT", status, &body), "{status} {body}");
            assert!(!is_full("GET", status, &body), "{status} {body}");
        }
    }

    #[test]
    fn other_refusals_are_no_reason_to_delete() {
        for (status, body) in [
            (403, xml("AccessDenied", "Access Denied")),
            (403, xml("AccessDenied", "Transaction cap exceeded")),
            (400, xml("BucketThrottleQuotaExceeded", "")),
            (429, xml("QuotaExceeded", "")),
            (503, xml("SlowDown", "")),
            (413, xml("EntityTooLarge", "")),
        ] {
            assert!(!is_full("PUT", status, &body), "{status} {body}");
        }
    }
}
