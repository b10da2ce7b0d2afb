//! The password of a session in ZooKeeper. It is computed from the session's id, so it is no secret
//! (`ZooKeeperServer.generatePasswd`). Sessions from ZooKeeper keep their passwords, so that clients can resume the
//! sessions. Sessions opened in Quorate have random passwords, unless ZooKeeper may still have to take them back.

use crate::{SessionId, SessionSecret};

/// `ZooKeeperServer.superSecret`, which is the same for all servers.
const SALT: u64 = 0xb341_5c00;

/// The multiplier, the increment and the mask of `java.util.Random`.
const MULTIPLIER: u64 = 0x5_deec_e66d;
const INCREMENT: u64 = 0xb;
const MASK: u64 = (1 << 48) - 1;

#[must_use]
pub fn password(session: SessionId) -> SessionSecret {
    let mut state = (session.0 ^ SALT ^ MULTIPLIER) & MASK;
    let mut password = [0; 16];
    for chunk in password.chunks_exact_mut(4) {
        state = state.wrapping_mul(MULTIPLIER).wrapping_add(INCREMENT) & MASK;
        chunk.copy_from_slice(&((state >> 16) as u32).to_le_bytes());
    }
    SessionSecret(password)
}
