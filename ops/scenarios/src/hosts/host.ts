/**
 * A machine: it has its own network namespace, and its own /etc and /var/lib in a mount namespace. All machines mount one volume
 * for checkpoints.
 */
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Network, Port } from "@patina/testkit";

/** Where every machine mounts the shared volume. */
const VOLUME = "/var/lib/patina-checkpoints";
/** Programs need these files of the real /etc to find their libraries, names and users. */
const KEPT = ["ld.so.cache", "nsswitch.conf", "passwd", "group"];
/** The mounts are made for each program, which costs milliseconds and leaves nothing to remove. */
const ENTER = `umask 077; mount --bind "$1/etc" /etc && mount --bind "$1/var/lib" /var/lib && mount --bind "$2" ${VOLUME} && shift 2 && exec "$@"`;

export interface HostPlace {
  readonly network: Network;
  readonly port: Port;
  /** The DNS name of the machine. */
  readonly name: string;
  /** The directory for its files. */
  readonly dir: string;
  /** The directory that all machines share. */
  readonly volume: string;
  /** The content of /etc/hosts. */
  readonly names: string;
}

export class Host {
  readonly name: string;
  readonly port: Port;
  readonly #place: HostPlace;

  constructor(place: HostPlace) {
    this.#place = place;
    this.name = place.name;
    this.port = place.port;
    for (const path of ["/etc/patina", "/var/lib/patina", VOLUME]) mkdirSync(this.path(path), { recursive: true });
    for (const file of KEPT) if (existsSync(`/etc/${file}`)) cpSync(`/etc/${file}`, this.path(`/etc/${file}`));
    writeFileSync(this.path("/etc/hosts"), place.names);
  }

  /** Where a file of this machine is in the sandbox. */
  path(file: string): string {
    return join(this.#place.dir, file);
  }

  /** The command that runs a program on this machine. */
  command(...program: readonly string[]): [string, ...string[]] {
    const { network, port, dir, volume } = this.#place;
    return [...network.within(port), "unshare", "--mount", "sh", "-c", ENTER, "sh", dir, volume, ...program];
  }

  /** Everything that the agent of this machine has logged. */
  get journal(): string {
    const path = this.path("journal");
    return existsSync(path) ? readFileSync(path, "utf8") : "";
  }
}
