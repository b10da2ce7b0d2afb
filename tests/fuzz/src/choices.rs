//! `Choices`: reads the input of a fuzzer as a sequence of decisions.
//!
//! A zero always stands for the most ordinary choice, and the input continues with zeros after its end. So a short
//! input is a plain request, and each mutation makes one of its details unusual.

/// Lengths at which a limit or an integer type ends. Long texts are a little shorter or longer than one of them.
const BOUNDARIES: [usize; 6] = [256, 1024, 4096, 16 * 1024, 32 * 1024, 64 * 1024];

/// What long texts repeat: characters of each length, and those that get escaped or separate parts.
const FILLERS: [&str; 10] = ["a", "0", "a.", "/a", "é", "€", "😀", "%41", "\"", ","];

/// The zxid before the first txn of a new server.
const FIRST_ZXID: u64 = 1 << 32;

pub(crate) struct Choices<'a>(&'a [u8]);

impl<'a> Choices<'a> {
    pub(crate) fn new(input: &'a [u8]) -> Choices<'a> {
        Choices(input)
    }

    pub(crate) fn byte(&mut self) -> u8 {
        self.0.split_off_first().copied().unwrap_or(0)
    }

    /// Returns a number below `count`, which is at most 256.
    pub(crate) fn below(&mut self, count: usize) -> usize {
        assert!(count <= 256, "one byte cannot choose among {count}");
        usize::from(self.byte()) % count
    }

    /// True for one of `count` random inputs.
    pub(crate) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == count - 1
    }

    pub(crate) fn pick<'b, T>(&mut self, items: &'b [T]) -> &'b T {
        &items[self.below(items.len())]
    }

    /// Returns up to `count_max` bytes of the input itself.
    pub(crate) fn bytes(&mut self, count_max: usize) -> &'a [u8] {
        let count = self.below(count_max + 1).min(self.0.len());
        self.0.split_off(..count).unwrap_or_default()
    }

    pub(crate) fn rest(self) -> &'a [u8] {
        self.0
    }

    /// Returns a small number, a recent zxid, the neighbour of a power of two, or any number.
    pub(crate) fn number(&mut self) -> u64 {
        match self.below(8) {
            0..=2 => self.below(4) as u64,
            3 => self.byte().into(),
            4 => FIRST_ZXID + u64::from(self.byte() % 32),
            5 => (1_u64 << self.below(64)) - 1 + self.below(3) as u64,
            6 => u64::MAX - self.below(3) as u64,
            _ => u64::from_le_bytes(std::array::from_fn(|_| self.byte())),
        }
    }

    /// Usually returns `usual`, otherwise a variant of it, or something else.
    pub(crate) fn vary(&mut self, usual: impl AsRef<[u8]>) -> Vec<u8> {
        if self.one_in(8) { self.distort(usual) } else { usual.as_ref().to_vec() }
    }

    pub(crate) fn distort(&mut self, usual: impl AsRef<[u8]>) -> Vec<u8> {
        let usual = usual.as_ref();
        let (head, tail) = usual.split_at(usual.len() * usize::from(self.byte()) / 255);
        match self.below(6) {
            0 => head.to_vec(),
            1 => self.bytes(32).to_vec(),
            2 => [head, self.bytes(8), tail].concat(),
            3 => [head, self.number().to_string().as_bytes()].concat(),
            _ => [head, self.long_text().as_bytes(), tail].concat(),
        }
    }

    pub(crate) fn long_text(&mut self) -> String {
        let bytes = self.pick(&BOUNDARIES) + self.below(64) - 32;
        let filler = self.pick(&FILLERS);
        filler.repeat(bytes / filler.len())
    }
}
