//! A queue in which networks take turns, so that a long queue of one network does not delay the
//! others.

use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::table::PLACES_OF_PREFIX;
use super::{Full, Network, Rotation};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TurnLimits {
    /// Tasks that run at once.
    pub running: usize,
    pub waiting: usize,
    /// Tasks of one network that wait.
    pub waiting_per_network: usize,
}

/// The queue. Clones share it.
#[derive(Debug, Clone)]
pub struct Turns(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    limits: TurnLimits,
    running: usize,
    waiting: usize,
    tasks: Rotation<Network, oneshot::Sender<Turn>>,
}

impl Turns {
    pub fn new(limits: TurnLimits) -> Self {
        Self(Arc::new(Mutex::new(State { limits, running: 0, waiting: 0, tasks: Rotation::default() })))
    }

    /// Changes the limits. Tasks that run or wait are not affected.
    pub fn set_limits(&self, limits: TurnLimits) {
        self.0.lock().limits = limits;
    }

    /// Returns the number of tasks that run or wait.
    pub fn load(&self) -> usize {
        let state = self.0.lock();
        state.running + state.waiting
    }

    /// Waits for a turn. The task may run until the turn is dropped. Fails if the queue is full, or
    /// the part of it that one network may use.
    pub async fn take(&self, address: IpAddr) -> Result<Turn, Full> {
        let waiting = self.0.lock().enter(Network::of(address))?;
        match waiting {
            None => Ok(Turn(Some(self.clone()))),
            // Cannot fail: the queue keeps the sender until it sends.
            Some(waiting) => waiting.await.map_err(|_| Full::Total),
        }
    }

    /// Gives the turn that has become free to the next network.
    fn next(&self) {
        loop {
            let Some(waiting) = self.0.lock().leave() else { return };
            match waiting.send(Turn(Some(self.clone()))) {
                Ok(()) => return,
                // The client has gone. The turn must not free itself while this loop passes it on.
                Err(mut turn) => drop(turn.0.take()),
            }
        }
    }
}

impl State {
    /// Returns `None` if the task may run at once.
    fn enter(&mut self, network: Network) -> Result<Option<oneshot::Receiver<Turn>>, Full> {
        if self.running < self.limits.running {
            self.running += 1;
            return Ok(None);
        }
        if self.waiting >= self.limits.waiting {
            return Err(Full::Total);
        }
        let share = self.limits.waiting_per_network;
        let near = self.tasks.count_where(|other| other.prefix() == network.prefix());
        if (self.tasks.count_of(network) >= share || near >= share * PLACES_OF_PREFIX) && !network.is_local() {
            return Err(Full::Network);
        }
        let (sender, receiver) = oneshot::channel();
        self.tasks.push(network, sender);
        self.waiting += 1;
        Ok(Some(receiver))
    }

    /// Takes the next task out of the queue. If there is none, a place to run becomes free.
    fn leave(&mut self) -> Option<oneshot::Sender<Turn>> {
        let next = self.tasks.pop();
        match next {
            Some(_) => self.waiting -= 1,
            None => self.running -= 1,
        }
        next
    }
}

/// The right to run. Dropping it lets the next task run.
#[derive(Debug)]
pub struct Turn(Option<Turns>);

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(turns) = self.0.take() {
            turns.next();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    const LIMITS: TurnLimits = TurnLimits { running: 1, waiting: 10, waiting_per_network: 4 };

    fn ip(last: u8) -> IpAddr {
        IpAddr::from([10, 0, last, 1])
    }

    #[tokio::test]
    async fn a_network_with_many_tasks_delays_others_by_one() {
        let turns = Turns::new(LIMITS);
        let running = turns.take(ip(1)).await.unwrap();
        let mut many: Vec<_> = (0..4).map(|_| Box::pin(turns.take(ip(1)))).collect();
        assert!(many.iter_mut().all(|task| task.now_or_never().is_none()));
        let mut other = Box::pin(turns.take(ip(2)));
        assert!((&mut other).now_or_never().is_none());
        assert_eq!(turns.load(), 6);
        drop(running);
        let first = (&mut many[0]).now_or_never().expect("the first in the queue").unwrap();
        drop(first);
        let second = (&mut other).now_or_never().expect("the other network").unwrap();
        drop(second);
        assert!((&mut many[1]).now_or_never().is_some());
    }

    #[tokio::test]
    async fn the_queue_is_limited_in_total_and_for_each_network() {
        let turns = Turns::new(LIMITS);
        let _running = turns.take(ip(1)).await.unwrap();
        let mut waiting = Vec::new();
        for network in 1..=4 {
            let mut took = 0;
            loop {
                let mut task = Box::pin(turns.take(ip(network)));
                if (&mut task).now_or_never().is_some() {
                    break;
                }
                took += 1;
                waiting.push(task);
            }
            assert_eq!(took, [4, 4, 2, 0][usize::from(network) - 1]);
        }
    }

    #[tokio::test]
    async fn tasks_of_clients_that_have_gone_are_skipped() {
        let turns = Turns::new(LIMITS);
        let running = turns.take(ip(1)).await.unwrap();
        let mut gone = Box::pin(turns.take(ip(1)));
        assert!((&mut gone).now_or_never().is_none());
        drop(gone);
        let mut last = Box::pin(turns.take(ip(1)));
        assert!((&mut last).now_or_never().is_none());
        drop(running);
        drop((&mut last).now_or_never().expect("the next task runs"));
        assert_eq!(turns.load(), 0);
    }
}
