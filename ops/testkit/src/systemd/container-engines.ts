/** The versions of Docker and Podman that proofs run, each as Debian packages it, on a host with systemd. */
import type { Software } from "./debian-root.ts";
import type { SystemdHost } from "./systemd-host.ts";

export interface PackagedEngine {
  readonly program: "docker" | "podman";
  readonly software: Required<Pick<Software, "suite" | "packages">>;
}

const BOTH_ENGINES = ["busybox-static", "docker.io"];
const SINCE_DEBIAN_13 = [...BOTH_ENGINES, "docker-cli", "podman", "nftables"];
/** Both engines share each system, which halves the downloads. */
export const ENGINE_SYSTEMS: readonly PackagedEngine["software"][] = [
  { suite: "bookworm", packages: [...BOTH_ENGINES, "podman", "netavark"] },
  { suite: "trixie", packages: SINCE_DEBIAN_13 },
  { suite: "testing", packages: SINCE_DEBIAN_13 },
];

export const PACKAGED_ENGINES: readonly PackagedEngine[] = ENGINE_SYSTEMS.flatMap((software) => [
  { program: "docker", software },
  { program: "podman", software },
]);

/**
 * A host is itself a container on an overlay, so it cannot mount another overlay or raise its limits, and it may lack
 * cgroup controllers. Podman's default subnet is that of the hosts.
 */
const SET_UP_PODMAN = `systemctl disable --now docker.service docker.socket containerd.service
iptables --policy FORWARD ACCEPT
systemctl stop podman.socket podman.service
rm -rf /var/lib/containers /run/containers /run/libpod /etc/cni/net.d
cat >/etc/containers/storage.conf <<END
[storage]
driver = "vfs"
runroot = "/run/containers/storage"
graphroot = "/var/lib/containers/storage"
END
cat >/etc/containers/containers.conf <<END
[containers]
pids_limit = 0
default_ulimits = ["nofile=1000:1000", "nproc=1000:1000"]
[engine]
runtime = "runc"
[network]
default_subnet = "10.89.0.0/24"
END
systemctl reset-failed
systemctl enable --now podman.socket podman-restart.service`;

/** Gives the engine the image `localhost/tiny`, which has only /busybox. Returns the engine's socket and version. */
export async function setUpEngine(
  host: SystemdHost,
  { program }: PackagedEngine,
): Promise<{ readonly socket: string; readonly version: string }> {
  if (program === "podman") await host.run(SET_UP_PODMAN);
  await host.run(`tar --create --directory /bin busybox | ${program} import - localhost/tiny`);
  const socket = program === "podman" ? "/run/podman/podman.sock" : "/run/docker.sock";
  const answer = await host.run(`curl --silent --fail --unix-socket ${socket} http://localhost/version`);
  return { socket, version: (JSON.parse(answer) as { Version: string }).Version };
}
