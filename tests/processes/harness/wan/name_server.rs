//! `NameServer`: DNS for the hosts of a [`Wan`], which can be slow or gone.

use std::net::UdpSocket;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fs, thread};

use super::{TEST_ADDRESS, Wan};
use crate::harness::replace_file;

/// Length of the header of a message (RFC 1035, 4.1.1).
const HEADER_BYTES: usize = 12;

/// What becomes of a lookup.
#[derive(Clone, Copy, Debug)]
pub enum Lookups {
    AnsweredAfter(Duration),
    /// The answer is that the name does not exist.
    Denied,
    Unanswered,
}

/// The only name server of the test and its hosts. It lasts until the process ends.
#[derive(Debug)]
pub struct NameServer(Arc<Mutex<Lookups>>);

impl NameServer {
    /// Starts the name server.
    ///
    /// # Panics
    /// If the files of the resolver cannot be replaced.
    #[must_use]
    pub fn start(_: &Wan, lookups: Lookups) -> NameServer {
        let resolver = format!("nameserver {TEST_ADDRESS}\n");
        for (path, text) in [("/etc/resolv.conf", &*resolver), ("/etc/nsswitch.conf", "hosts: files dns\n")] {
            let file = tempfile::NamedTempFile::new().expect("a temporary file");
            fs::write(&file, text).expect("the file can be written");
            replace_file(path, file.path());
        }
        let socket = Arc::new(UdpSocket::bind((TEST_ADDRESS, 53)).expect("the port is free in this network"));
        let lookups = Arc::new(Mutex::new(lookups));
        let server = NameServer(Arc::clone(&lookups));
        thread::spawn(move || {
            let mut query = [0; 512];
            while let Ok((bytes, asker)) = socket.recv_from(&mut query) {
                let (delay, answer) = match *lookups.lock().unwrap_or_else(PoisonError::into_inner) {
                    Lookups::AnsweredAfter(delay) => (delay, answer(&query[..bytes], host_in(&query[..bytes]))),
                    Lookups::Denied => (Duration::ZERO, answer(&query[..bytes], None)),
                    Lookups::Unanswered => continue,
                };
                let socket = Arc::clone(&socket);
                thread::spawn(move || {
                    thread::sleep(delay);
                    socket.send_to(&answer, asker)
                });
            }
        });
        server
    }

    #[must_use]
    pub fn name(host: u8) -> String {
        format!("host-{host}.test")
    }

    pub fn set(&self, lookups: Lookups) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = lookups;
    }
}

/// The host that the first label of a query names.
fn host_in(query: &[u8]) -> Option<u8> {
    let (length, name) = query[HEADER_BYTES..].split_first()?;
    str::from_utf8(&name[..usize::from(*length)]).ok()?.strip_prefix("host-")?.parse().ok()
}

fn answer(query: &[u8], host: Option<u8>) -> Vec<u8> {
    let mut answer = query.to_vec();
    // A response of a recursive server, with the code for success or for an unknown name.
    answer[2..4].copy_from_slice(&[0x81, if host.is_some() { 0x80 } else { 0x83 }]);
    let type_a_class_in = [0, 1, 0, 1];
    if let Some(host) = host.filter(|_| query.ends_with(&type_a_class_in)) {
        // One record: a pointer to the name in the question, no time to live, and four bytes of data.
        answer[7] = 1;
        answer.extend([&[0xc0, 12], &type_a_class_in[..], &[0; 4], &[0, 4], &Wan::address(host).octets()].concat());
    }
    answer
}
