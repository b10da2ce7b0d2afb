//! Volumes that `/etc/fstab` lists and that are not mounted. A data directory on such a volume looks empty.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns the mount point of the missing volume that should have this directory, if there is one.
pub(super) fn missing_volume(dir: &Path) -> Option<PathBuf> {
    let fstab = fs::read_to_string("/etc/fstab").ok()?;
    let mounts = fs::read_to_string("/proc/self/mounts").ok()?;
    missing_volume_in(&resolve(dir)?, &fstab, &mounts)
}

/// Resolves the symbolic links in a path whose end may not exist.
fn resolve(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let found = path.ancestors().find_map(|ancestor| Some((ancestor, ancestor.canonicalize().ok()?)));
    let (ancestor, resolved) = found?;
    Some(resolved.join(path.strip_prefix(ancestor).ok()?))
}

/// `fstab` and `mounts` have the format of `fstab(5)`.
fn missing_volume_in(dir: &Path, fstab: &str, mounts: &str) -> Option<PathBuf> {
    // Of several volumes above the directory, the one with the longest path has it.
    let volume_of_dir = |volumes: &mut dyn Iterator<Item = PathBuf>| {
        volumes.filter(|volume| dir.starts_with(volume)).max_by_key(|volume| volume.components().count())
    };
    let is_automatic = |options: &str| !options.split(',').any(|option| option == "noauto");
    let expected =
        volume_of_dir(&mut volumes(fstab).filter(|(_, options)| is_automatic(options)).map(|(path, _)| path))?;
    let mounted = volume_of_dir(&mut volumes(mounts).map(|(path, _)| path))?;
    (mounted != expected && expected.starts_with(mounted)).then_some(expected)
}

/// Returns the mount points and options in the lines of a text.
fn volumes(text: &str) -> impl Iterator<Item = (PathBuf, &str)> {
    text.lines().filter(|line| !line.trim_start().starts_with('#')).filter_map(|line| {
        let mut fields = line.split_whitespace().skip(1);
        // Spaces in a path are written as `\040`.
        let path = PathBuf::from(fields.next()?.replace("\\040", " "));
        Some((path, fields.nth(1).unwrap_or_default()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volume_is_missing_if_it_should_have_the_directory_and_is_not_mounted() {
        let fstab = "\
# /dev/sdz1 /commented ext4 defaults 0 2
UUID=1 / ext4 defaults 0 1
UUID=2 none swap sw 0 0
UUID=3 /data/ ext4 defaults 0 2
/srv/data /bind none bind 0 0
UUID=4 /my\\040disk\text4\tnofail,x-systemd.device-timeout=5 0 2
UUID=5 /backup ext4 noauto,user 0 2
UUID=6 /outer ext4
UUID=7 /data/inner ext4 defaults
";
        let mounts =
            "/dev/sda1 / ext4 rw\n/dev/sda1 /bind ext4 rw\n/dev/sdb1 /data ext4 rw\n/dev/sdc1 /outer/own ext4 rw\n";
        let missing = |dir: &str| missing_volume_in(Path::new(dir), fstab, mounts);
        for dir in ["/commented/a", "/var/lib/quorate", "/data/quorate", "/bind", "/backup/a", "/outer/own/quorate"] {
            assert_eq!(missing(dir), None, "{dir}");
        }
        for (dir, volume) in
            [("/my disk/quorate/data", "/my disk"), ("/outer", "/outer"), ("/data/inner/quorate", "/data/inner")]
        {
            assert_eq!(missing(dir), Some(PathBuf::from(volume)), "{dir}");
        }
    }

    #[test]
    fn symbolic_links_above_a_missing_directory_are_resolved() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().canonicalize().unwrap().join("target");
        fs::create_dir(&target).unwrap();
        std::os::unix::fs::symlink(&target, dir.path().join("link")).unwrap();
        assert_eq!(resolve(&dir.path().join("link/a/b")), Some(target.join("a/b")));
    }
}
