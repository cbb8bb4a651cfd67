/**
 * Opens and locks an agent's data directory, and manages the small files with the node's identity and its known peers.
 * If a full disk prevents a routine update, the agent keeps running and writes the file later. The directory contains:
 *
 *   node.json     the node's id, and the boot number of its last start
 *   peers.json    the last known members, to find the cluster again when every seed is gone
 *   routers.json  the routers that a worker has discovered
 *   silent.json   the members that a worker knows for certain to be unreachable
 *   state.db      the database, with its -wal and -shm files
 *   history.db    the history of what ran where, as this agent has seen it
 *   followed.db   the last known machines in other regions, for the apps that a worker subscribes to
 *   live.db       the live queries with their rows and latest changes; without it, their clients start over
 *   joining       exists while a new database has not yet caught up with its cluster
 *   lock          locked while a process uses the directory
 *   probe         written briefly, to test the disk
 */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { messageOf, type NodeId } from "@patina/base";
import { isRemembered, type RememberedMember } from "@patina/replication";
import type { Database } from "@patina/sqlite";
import { BackgroundFile, removeDurably } from "@patina/system";
import { takeLock } from "./directory-lock.ts";
import { type Identity, nextIdentity, readIdentity } from "./identity.ts";
import { readText, writeText, tryParseJson } from "./text-files.ts";

const JOINING_FILE = "joining";
const IDENTITY_FILE = "node.json";
const PEERS_FILE = "peers.json";

export class DataDir {
  readonly path: string;
  /**
   * The node's id and its boot number, by which peers tell a restarted agent from its previous process. The
   * number comes from the clock, but is always above the one in `node.json`.
   */
  readonly identity: Identity;
  /** The database to open. */
  readonly databasePath: string;
  readonly #lock: Database;
  /** The files that could not be saved. `text` is the content to write, or undefined if the file is to be deleted. */
  readonly #unsaved = new Map<string, { readonly text: string | undefined; readonly reason: string }>();
  /** Only `peers.json` is written in the background, so the next two fields track its retries instead of `#unsaved`. */
  readonly #peersFile: BackgroundFile;
  /** The latest list of peers that was passed to `#peersFile`, whether or not it has been saved. */
  #peersText: string | undefined;
  #whyPeersUnsaved: string | undefined;

  /**
   * Locks the directory for this process. `nodeId` is the id in the agent's certificate: a new directory adopts it, and
   * an existing one must match it. `databasePath` is given when the agent runs on a copy of `state.db`.
   *
   * Throws `data-dir-in-use`, `config-invalid` for another node's directory, and `store-failed` if a new directory
   * cannot be written.
   */
  constructor(path: string, wallMs: number, nodeId?: NodeId, databasePath = join(path, "state.db")) {
    this.path = path;
    this.databasePath = databasePath;
    const peersPath = join(path, PEERS_FILE);
    this.#peersFile = new BackgroundFile(peersPath, (failure) => {
      this.#whyPeersUnsaved = failure && `cannot write ${peersPath}: ${failure.message}`;
    });
    this.#lock = takeLock(path);
    try {
      const file = join(path, IDENTITY_FILE);
      this.identity = nextIdentity(file, wallMs, nodeId);
      // A new node id must be on disk before any peer learns of it, so only an existing file may be saved later.
      if (existsSync(file)) this.#tryWriteOrDelete(IDENTITY_FILE, JSON.stringify(this.identity));
      else writeText(file, JSON.stringify(this.identity));
    } catch (thrown) {
      this.#lock.close();
      throw thrown;
    }
    // Delete the file with which an earlier release flagged a database that it could not merge.
    this.#tryWriteOrDelete("abandoned", undefined);
  }

  /** The directory's inode, which helps to detect clones. A copy has a different inode, unless the disk was copied. */
  get inode(): bigint {
    return statSync(this.path, { bigint: true }).ino;
  }

  /** The reason why one of the small files could not be saved, if any. The agent keeps running regardless. */
  get whyUnsaved(): string | undefined {
    const [first] = this.#unsaved.values();
    return first?.reason ?? this.#whyPeersUnsaved;
  }

  retryUnsavedFiles(): void {
    for (const [name, { text }] of this.#unsaved) this.#tryWriteOrDelete(name, text);
    if (this.#whyPeersUnsaved !== undefined && this.#peersText !== undefined) this.#peersFile.write(this.#peersText);
  }

  /**
   * Whether the database has yet to catch up with its cluster for the first time. This is stored on disk, because after
   * a restart a partly filled database would look like a complete one.
   */
  get isJoining(): boolean {
    return existsSync(join(this.path, JOINING_FILE));
  }

  noteJoining(isJoining: boolean): void {
    this.#tryWriteOrDelete(JOINING_FILE, isJoining ? "" : undefined);
  }

  /** Call it if the cluster has already seen the number `boot`, because the members then ignore lower numbers. */
  setNextBootAbove(boot: number): void {
    const { nodeId } = this.identity;
    this.#tryWriteOrDelete(IDENTITY_FILE, JSON.stringify({ nodeId, boot: Math.max(boot, this.identity.boot) }));
  }

  /**
   * Makes the next start take its number from the clock alone, after a start with a clock that was ahead. A lower
   * number is safe, because the members have rejected the current one. Unlike a routine update, this throws if it
   * cannot write the file.
   */
  resetBootNumber(): void {
    writeText(join(this.path, IDENTITY_FILE), JSON.stringify({ nodeId: this.identity.nodeId, boot: 0 }));
    this.#unsaved.delete(IDENTITY_FILE);
  }

  rememberedPeers(): RememberedMember[] {
    return DataDir.peersIn(this.path);
  }

  /** The members known when the process last ran. A damaged file counts as empty, since seeds are configured, too. */
  static peersIn(path: string): RememberedMember[] {
    const peers = tryParseJson(readText(join(path, PEERS_FILE)));
    return Array.isArray(peers) ? peers.filter(isRemembered) : [];
  }

  /**
   * Saves the members in the background. Resolves when the write has succeeded or failed, which only a shutdown awaits.
   */
  async rememberPeers(members: readonly RememberedMember[]): Promise<void> {
    const text = JSON.stringify(members);
    if (text !== this.#peersText) this.#peersFile.write(text);
    this.#peersText = text;
    await this.#peersFile.settled();
  }

  /** Throws `data-dir-in-use` when a process uses the directory. A missing directory is free. */
  static assertUnused(path: string): void {
    if (existsSync(path)) takeLock(path).close();
  }

  /** The node that owns the directory; undefined before its first start. */
  static nodeIdIn(path: string): NodeId | undefined {
    return readIdentity(join(path, IDENTITY_FILE))?.nodeId;
  }

  /** Throws what the constructor would throw if the directory's identity is damaged, or is not the certificate's. */
  static assertBelongsTo(path: string, certificateNodeId: NodeId | undefined): void {
    nextIdentity(join(path, IDENTITY_FILE), 0, certificateNodeId);
  }

  /** Releases the lock. */
  close(): void {
    this.#lock.close();
  }

  /** Deletes the file if `text` is undefined. A failure is recorded for `retryUnsavedFiles`, and is not thrown. */
  #tryWriteOrDelete(name: string, text: string | undefined): void {
    const path = join(this.path, name);
    try {
      if (text === undefined) removeDurably(path);
      else writeText(path, text);
      this.#unsaved.delete(name);
    } catch (thrown) {
      this.#unsaved.set(name, { text, reason: messageOf(thrown) });
    }
  }
}
