"""A private OpenSSH server with SFTP on a host of hosts.py. Its keys, settings and port exist only in that host."""
import os

from lab import read, wait_until, write

PORT = 2222
SERVER, CLIENT = "/run/ssh-server", "/run/ssh-client"
SETTINGS = f"""Port {PORT}
HostKey {SERVER}/key
PidFile {SERVER}/pid
AuthorizedKeysFile {SERVER}/authorized
AuthenticationMethods publickey
StrictModes no
UsePAM no
Subsystem sftp internal-sftp
"""


def new_key(host, folder):
    """Makes the key `folder`/key unless it exists. Returns its public half."""
    if not os.path.exists(host.path(folder + "/key")):
        host.must("sh", "-ec", f"mkdir -p {folder}; ssh-keygen -q -t ed25519 -N '' -C test -f {folder}/key")
    return read(host.path(folder + "/key.pub")).decode()


def keep_etc_apart(host):
    """Like Host.keep_etc_apart(), but may be called again."""
    if not os.path.exists(host.path("/run/etc")):
        host.keep_etc_apart()


class SshServer:
    """Starts sshd on `host`, with `settings` after its own. The server ends with the host.

        server = SshServer(hosts[1])
        server.admit(hosts[2])
        hosts[2].must("sftp", "-b", "-", hosts[1].address, stdin=b"ls /srv")
    """

    def __init__(self, host, settings=""):
        self.host, self.public_key = host, new_key(host, SERVER)
        keep_etc_apart(host)
        host.must("usermod", "--password", "*", "root")  # sshd refuses a locked account, also with a key
        write(host.path(SERVER + "/authorized"), "")
        write(host.path(SERVER + "/config"), f"ListenAddress {host.address}:{PORT}\n{SETTINGS}{settings}")
        self.start()

    def start(self):
        self.host.must("sh", "-ec", f"mkdir -p /run/sshd; /usr/sbin/sshd -f {SERVER}/config -E /var/log/sshd.log")
        wait_until(lambda: self.is_listening() and read(self.host.path(SERVER + "/pid")), 10, self.log)

    def stop(self):
        """Refuses new connections. Those that are open go on."""
        self.host.must("sh", "-c", f"kill $(cat {SERVER}/pid)")
        wait_until(lambda: not self.is_listening(), 10, "sshd has ended")

    def is_listening(self):
        return bool(self.host.must("ss", "-Hltn", f"sport = {PORT}"))

    def admit(self, client):
        """Lets root of the host `client` log in as any user, by the server's address and without further options."""
        write(self.host.path(SERVER + "/authorized"), new_key(client, CLIENT), "a")
        write(client.path(CLIENT + "/known"), f"[{self.host.address}]:{PORT} {self.public_key}", "a")
        keep_etc_apart(client)
        write(client.path("/etc/ssh/ssh_config"),
              f"Port {PORT}\nIdentityFile {CLIENT}/key\nIdentitiesOnly yes\nIdentityAgent none\nBatchMode yes\n"
              f"UserKnownHostsFile {CLIENT}/known\nStrictHostKeyChecking yes\n")
        # Root's own settings on this machine would come before these.
        client.must("sh", "-c", "test ! -d ~root/.ssh || mount -t tmpfs -o mode=700 none ~root/.ssh")

    def log(self):
        return read(self.host.path("/var/log/sshd.log")).decode(errors="replace")
