use jiff::civil::date;

use super::*;

fn read(text: &str) -> Option<String> {
    let (stamp, rest) = scan(text)?;
    let day = stamp.day?.date(DateOrder::Dmy, Some(date(2024, 5, 1)))?;
    Some(format!("{}{rest}", at(day, stamp.second?)))
}

#[test]
fn one_evening_is_read_in_every_language() {
    for text in [
        "31/05/24, 21:05",
        "31/5/2024, 9:05\u{202f}PM",
        "31/5/24, 9:05\u{a0}p.\u{a0}m.",
        "31.05.24, 9:05 nachm.",
        "31.05.24, 9:05 abends",
        "31.5.2024 klo 21.05",
        "31.05.2024 kl. 21.05",
        "31/05/2024 à 21:05",
        "31/05/2024 9:05 da noite",
        "31. 5. 2024 21:05",
        "31.05.24 г., 21:05",
        "31-05-2024 21:05",
        "31/05/24 21.05.00",
        "31.05.2024 ÖS 9:05",
        "21:05, 31/05/2024",
        "2024. 5. 31. 오후 9:05",
        "2024년 5월 31일 오후 9:05",
        "2024/5/31 晚上9:05",
        "2024年5月31日 午後9:05",
        "٣١\u{200f}/٥\u{200f}/٢٠٢٤، ٩:٠٥ م",
        "۱۴۰۳/۳/۱۱،\u{200f} ۲۱:۰۵",
        "३१/५/२४, रात ९:०५",
        "31/5/67 21:05",
        "31/5/2567 BE 21:05 น.",
        "2024-05-31T21:05:00.123Z",
        "20240531T21:05",
        "Fri May 31 21:05:00 2024",
        "Fri May 31 21:05:00 CEST 2024",
        "Friday, May 31, 2024 9:05 pm",
        "Fr Mai 31 21:05:00 2024",
        "sexta-feira, 31 de maio de 2024 21:05",
        "Пт мая 31 21:05:00 2024",
        "金  5月 31 21:05:00 2024",
        "May 31 21:05:00",
        "31.05. 21:05",
        "1717189500",
    ] {
        assert_eq!(read(text).as_deref(), Some("2024-05-31T21:05:00"), "{text}");
    }
    assert_eq!(read("mar. 28 mai 2024 12:00 AM x").as_deref(), Some("2024-05-28T00:00:00 x"));
    assert_eq!(read("Mar 28 12:30 PM x").as_deref(), Some("2024-03-28T12:30:00 x"));
    assert_eq!(read("1404/1/1 0:00").as_deref(), Some("2025-03-21T00:00:00"));
    for text in ["31/05/24, 24:00", "30/02/24, 10:00", "31/05/1445, 10:00", "31/05-24 10:00", "99999999999 10:00"] {
        assert_eq!(read(text), None, "{text}");
    }
}

#[test]
fn the_order_is_decided_only_by_evidence() {
    use DateOrder::{Dmy, Mdy, Ymd};
    for (dates, orders) in [
        ("01/02/24 13/02/24", &[Dmy][..]),
        ("01/02/24 01/13/24", &[Mdy]),
        ("01/02/24 02/02/24", &[Dmy, Mdy]),
        ("01/02/24 02/02/24 01/03/24", &[Dmy]),
        ("02/01/24 02/02/24 03/01/24", &[Mdy]),
        ("05/05/24 06/06/24", &[Dmy]),
        ("01.02.24", &[Dmy, Ymd]),
        ("01.02.24 02.02.24", &[Dmy]),
        ("24/05/13", &[Dmy, Ymd]),
        ("24/05/30 24/05/31", &[Ymd]),
        ("24/05/13 24/05/14", &[Dmy, Ymd]),
        ("13/02/24 14/02/24 31/02/24", &[Dmy]),
        ("13/02/2024 02/14/2024", &[]),
    ] {
        let mut evidence = Evidence::in_year(2026);
        for (day, line) in dates.split(' ').zip(1..) {
            evidence.see(scan(&format!("{day}, 10:00")).unwrap().0.day.unwrap(), line, true);
        }
        assert_eq!(evidence.orders(), orders, "{dates}");
    }
    assert_eq!(["DMY", "MM/DD/YYYY", "year-first"].map(str::parse), [Ok(Dmy), Ok(Mdy), Ok(Ymd)]);
}

#[test]
fn the_repeated_hour_of_autumn_follows_the_first() {
    let mut timeline = Timeline::new(TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap());
    let minutes = [(2, 10), (2, 50), (2, 10), (2, 50), (3, 10)].map(|(hour, minute)| {
        let instant = timeline.next(date(2024, 10, 27).at(hour, minute, 0, 0), None, SignedDuration::from_hours(1));
        instant.unwrap().ordered_ms / 60_000 % (24 * 60)
    });
    assert_eq!(minutes, [10, 50, 70, 110, 130]);
}
