"""Runs scripts that use links, attributes, ACLs, devices and holes in a mount and on the local disk. Both must print
the same, and leave the same files, also as another host sees them."""
import json
import os
import stat
import tempfile

import lab as e2e
from lab import LabTest, must, read, wait_until, write

HELPERS = """
umask 022; exec 2>&1
by() { u=$1; shift; setpriv --reuid=$u --regid=$u --clear-groups "$@"; }
fails() { if "$@"; then echo "$* has worked"; exit 1; fi; }
swap() { python3 -c 'import ctypes, sys; a, b = map(str.encode, sys.argv[1:])
sys.exit(ctypes.CDLL(None).renameat2(-100, a, -100, b, 2))' "$@"; }
fill() {
  mkdir -p t/a t/b/c; seq 99999 > t/a/big; echo small > t/a/f; ln t/a/f t/b/g; ln t/a/f t/a/h; ln t/a/big t/b/c/big
  ln -s f t/a/symbolic; ln -P t/a/symbolic t/b/symbolic; mkfifo t/pipe; ln t/pipe t/b/pipe; mknod t/null c 1 3
  setfattr -n user.a -v 1 t/a/f t/b; setfattr -h -n trusted.b -v 2 t/a/symbolic; setfacl -m u:7:rw,g:8:r t/a/big
  setfacl -d -m u:7:rwx t/b; find t -exec touch -h -d 2020-02-02 {} +
}
"""


def described(top):
    """Returns all that programs can see of a tree, but for its times and its inode numbers."""
    out, first_names = {}, {}
    paths = [os.path.join(at, name) for at, folders, files in os.walk(top) for name in folders + files]
    for path in sorted(paths):
        name, s = os.path.relpath(path, top), os.lstat(path)
        attributes = {a: os.getxattr(path, a, follow_symlinks=False) for a in os.listxattr(path, follow_symlinks=False)}
        out[name] = (oct(s.st_mode), s.st_uid, s.st_gid, s.st_rdev, first_names.setdefault(s.st_ino, name), attributes,
                     stat.S_ISDIR(s.st_mode) or s.st_nlink, stat.S_ISREG(s.st_mode) and hash(read(path)))
    return out


class Near(LabTest):
    def script(self, text, folder=None):
        return must("bash", "-ec", HELPERS + text, cwd=folder or self.path(3)).decode()

    def as_on_disk(self, text):
        with tempfile.TemporaryDirectory(dir="/var/tmp") as disk:
            os.chmod(disk, 0o755)
            self.assertEqual(self.script(text), self.script(text, disk))
            wanted = described(disk)
        self.assertEqual(described(self.path(3)), wanted)
        wait_until(lambda: described(self.path(2)) == wanted, 10, lambda: f"{described(self.path(2))} is {wanted}")

    def test_a_snapshot_keeps_what_sed_replaces(self):
        self.as_on_disk("fill; cp -al t u; sed -i s/small/other/ t/a/f; echo more >> t/a/big; mv u/b/g u/g; rm -r t/b")

    def test_tar_there_and_back(self):
        self.as_on_disk("""fill; mkdir u; all="--acls --xattrs --xattrs-include=*"
            tar c $all --sort=name t | tar x $all -C u; find u/t -printf '%p %TY\\n' | sort""")

    def test_a_second_rsync_sends_nothing(self):
        self.as_on_disk("fill; rsync -aHAX t/ u; sleep 1.1; rsync -aHAXi t/ u; rsync -aHAX --link-dest=../u t/ v")

    def test_git_clones_with_links(self):
        self.as_on_disk("""git init -qb main a; cd a; for i in $(seq 30); do seq $i > $i; done; git add .
            git -c user.name=n -c user.email=n@example.org commit -qm one; cd ..; git clone -q --local a b
            find b/.git/objects -type f -printf %n; git -C a gc -q; git -C a fsck; rm -rf a; git -C b fsck
            git -C b gc -q; git -C b fsck; rm -rf b/.git""")

    def test_dpkg_upgrades(self):
        self.as_on_disk("""mkdir -p p/DEBIAN p/usr/bin r/var/lib/dpkg/{info,updates}; touch r/var/lib/dpkg/status
            for v in 1 2; do
              printf '%s: %s\\n' Package p Version $v Architecture all Maintainer m Description d > p/DEBIAN/control
              echo $v > p/usr/bin/one; ln -f p/usr/bin/{one,two}; dpkg-deb -b p p.deb
              dpkg --root="$PWD/r" --log=/dev/null -i p.deb; rm p.deb
            done""")

    def test_acls_are_inherited_and_checked(self):
        self.as_on_disk("""mkdir d; setfacl -m u:7:rwx,d:u:7:rwx,d:o:- d; umask 077; echo x > d/f; mkdir d/e
            mkfifo d/p; ln -s f d/s; by 7 cat d/f; fails by 8 cat d/f; chmod g= d/f; fails by 7 cat d/f
            by 7 touch d/e/own; chgrp 9 d/e/own; chmod g+s d/e/own; by 7 setfacl -m u:8:r d/e/own
            setfacl -k d; touch d/plain; setfacl -b d/p; setfattr -n trusted.t -v 1 d; by 7 getfattr -m - d
            fails setfattr -x user.none d; fails getfattr -n user.none d""")

    def test_changes_take_privileges_away(self):
        self.as_on_disk("""n=0; for user in 0 7; do
              for change in 'echo >> $0' ': > $0' 'truncate -s 1 $0' 'fallocate -l 9 $0' 'chgrp 7 $0' 'touch $0'; do
                n=$((n + 1)); echo text | tee id$n > cap$n; chown 7:7 id$n cap$n; chmod 6777 id$n
                setcap cap_net_raw+p cap$n; by $user sh -c "$change" id$n; stat -c %a id$n
                by $user sh -c "$change" cap$n
              done
            done""")

    def test_strangers_take_privileges_only_by_writing(self):
        self.as_on_disk("""n=0; for group in 7 8; do for mode in 6666 6777 6750 666; do
              for change in 'echo >> $0' ': > $0' 'truncate -s 1 $0' 'fallocate -l 9 $0' \
                  'fallocate -pl 1 $0' 'chown : $0'; do
                n=$((n + 1)); echo text > $n; chown 9:$group $n; chmod $mode $n
                by 7 sh -c "$change" $n || echo refused; stat -c "$change $mode %g %a" $n
              done
            done; done""")

    def test_a_replaced_directory_has_no_links(self):
        self.as_on_disk("mkdir d e; exec 3< d; mv -T e d; sleep 1; stat -Lc %h /dev/fd/3")

    def test_names_are_exchanged(self):
        self.as_on_disk("""fill; echo 1 > one; echo 2 > two; exec 3>> one; swap one two; swap two t/b/c; swap t/a t/b
            swap one t/b/f; echo more >&3; exec 3>&-; sleep 3""")

    def test_directories_count_their_subdirectories(self):
        self.assertEqual(self.script("mkdir -p d/{1..50}; touch d/f; mv d/1 .; stat -c %h . d d/2"), "4\n51\n2\n")
        wait_until(lambda: os.stat(self.path(2, "d")).st_nlink == 51, 5, "another host counts them")

    def test_holes_and_devices(self):
        self.script("""yes | head -c 4M > f; truncate -s 1T f; fallocate -p -o 1M -l 1M f; fallocate -z -o 2M -l 1M f
            cp f copy; mknod zero c 1 5; fails head -c 1 zero""")
        wait_until(lambda: os.stat(self.path(2, "copy")).st_size == 1 << 40, 10, "the copy has arrived")
        with open(self.path(2, "copy"), "rb") as file:
            self.assertEqual(os.fstat(file.fileno()).st_blocks * 512, 2 << 20)
            self.assertEqual(os.lseek(file.fileno(), 0, os.SEEK_HOLE), 1 << 20)
            self.assertEqual(os.lseek(file.fileno(), 1 << 20, os.SEEK_DATA), 3 << 20)
            self.assertRaises(OSError, os.lseek, file.fileno(), 4 << 20, os.SEEK_DATA)

    def test_a_conflict_shows_beside_each_name(self):
        write(self.path(1, "a.txt"), "old")
        self.lab.hold({"a.txt": "old"}, self.folder)
        self.lab.cut(3)
        self.script("mkdir d; ln a.txt d/b.txt; printf one > d/b.txt", self.path(1))
        write(self.path(3, "a.txt"), "three")
        self.lab.heal()
        folder = os.path.join(self.folder, "d")
        sibling = self.lab.siblings("b.txt", folder, 20)
        listed = json.loads(self.lab.conflicts(2, folder)[1])["siblings"]
        self.assertEqual([one["name"] for one in listed], ["b.txt", sibling])
        self.lab.agree(["a.txt", "a" + sibling[1:], "d"], self.folder)
        chosen = read(self.path(2, "d", sibling))
        self.script(f"mv d/{sibling} d/b.txt", self.path(2))
        self.lab.agree(["a.txt", "d"], self.folder)
        self.lab.hold({"a.txt": chosen}, self.folder, only=False)


class Roaming(Near):
    options = ("--roaming",)  # host 1 is near


if __name__ == "__main__":
    e2e.main()
