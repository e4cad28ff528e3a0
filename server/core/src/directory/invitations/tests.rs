use super::*;

const EXPIRES: u64 = 1_000;

fn store(number: u8) -> StoreId {
    StoreId([number; 16])
}

fn secret(number: u8) -> Digest {
    Digest::of(&[number])
}

fn cluster(nodes: u8) -> MemberMap {
    MemberMap::founded(&(1..=nodes).map(|node| (NodeId(node.into()), store(node))).collect(), 2)
}

fn two_invitations(map: &MemberMap, replaces: Option<NodeId>) -> Invitations {
    let first = Invitations::default().invite(&[secret(1)], replaces, EXPIRES, map, 0).unwrap();
    first.invite(&[secret(2)], replaces, EXPIRES, map, 0).unwrap()
}

fn claimed(list: &Invitations, number: u8, by: u8, map: &MemberMap) -> (u64, Invitations) {
    let (node, next) = list.claim(&secret(number), store(by), map, 0).unwrap();
    (node.0, next.unwrap())
}

#[test]
fn a_token_works_for_one_data_directory_until_its_node_has_joined() {
    let map = cluster(1);
    let (node, list) = claimed(&two_invitations(&map, None), 1, 20, &map);
    assert_eq!(node, 2);
    assert_eq!(list.claim(&secret(1), store(20), &map, EXPIRES), Ok((NodeId(2), None)));
    assert_eq!(list.claim(&secret(1), store(21), &map, 0), Err(ClaimError::Used(NodeId(2))));
    assert!(list.admits(NodeId(2), store(20), &map, EXPIRES));
    assert!(!list.admits(NodeId(2), store(21), &map, 0) && !list.admits(NodeId(3), store(20), &map, 0));

    let map = map.add(NodeId(2), store(20), "b:1").unwrap();
    assert_eq!(list.claim(&secret(1), store(20), &map, 0), Err(ClaimError::Used(NodeId(2))));
    assert!(!list.admits(NodeId(2), store(20), &map, 0));
}

#[test]
fn tokens_and_claims_expire() {
    let map = cluster(1);
    let (_, list) = claimed(&two_invitations(&map, None), 1, 20, &map);
    assert_eq!(list.claim(&secret(2), store(21), &map, EXPIRES), Err(ClaimError::Expired));
    assert_eq!(list.claim(&secret(3), store(21), &map, 0), Err(ClaimError::Unknown));
    assert_eq!(list.claim(&secret(1), store(20), &map, EXPIRES + CLAIM_MS), Err(ClaimError::Expired));
    assert!(!list.admits(NodeId(2), store(20), &map, EXPIRES + CLAIM_MS));
}

#[test]
fn of_two_claims_at_once_one_is_repeated_and_gets_another_number() {
    let map = cluster(1);
    let list = two_invitations(&map, None);
    let (_, first) = claimed(&list, 1, 20, &map);
    let (_, second) = claimed(&list, 2, 21, &map);
    assert!(first.may_follow(&list) && !second.may_follow(&first));
    assert_eq!(claimed(&first, 2, 21, &map).0, 3);
}

#[test]
fn a_token_does_not_replace_the_replacement() {
    let map = cluster(3);
    let (node, one) = claimed(&two_invitations(&map, Some(NodeId(3))), 1, 20, &map);
    let (_, both) = claimed(&one, 2, 21, &map);
    assert!(node == 3 && both.admits(NodeId(3), store(21), &map, 0));
    let map = map.replace(NodeId(3), store(20), None).unwrap();
    assert!(!both.admits(NodeId(3), store(21), &map, 0));
    assert_eq!(one.claim(&secret(2), store(21), &map, 0), Err(ClaimError::Obsolete(NodeId(3))));
}

#[test]
fn invitations_need_a_place_in_the_cluster() {
    let none = Invitations::default();
    let two = [secret(1), secret(2)];
    assert_eq!(none.invite(&[], None, EXPIRES, &cluster(1), 0), Err(InviteError::None));
    assert_eq!(none.invite(&two, None, EXPIRES, &cluster(8), 0), Err(InviteError::Full { members: 8 }));
    let replace = |secrets, node| none.invite(secrets, Some(NodeId(node)), EXPIRES, &cluster(3), 0);
    assert_eq!(replace(&two[..], 3), Err(InviteError::Several));
    assert_eq!(replace(&two[..1], 4), Err(InviteError::NotMember(NodeId(4))));
    let late = two_invitations(&cluster(8), None).claim(&secret(1), store(20), &cluster(9), 0);
    assert_eq!(late, Err(ChangeError::NotSpread.into()));
}

#[test]
fn a_full_list_drops_only_invitations_that_are_not_open() {
    let map = cluster(1);
    let invite = |list: &Invitations, number, now_ms| list.invite(&[secret(number)], None, EXPIRES, &map, now_ms);
    let full = (0..).take(INVITATIONS).fold(Invitations::default(), |list, number| invite(&list, number, 0).unwrap());
    let (_, full) = claimed(&full, 0, 20, &map);
    assert_eq!(invite(&full, 200, 0), Err(InviteError::TooMany));
    let later = invite(&full, 200, EXPIRES).unwrap();
    assert!(later.contains(&secret(0)) && !later.contains(&secret(1)) && later.may_follow(&full));
    assert_eq!(Invitations::decode(&later.encode()).unwrap(), later);
}
