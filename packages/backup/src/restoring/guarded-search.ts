/** Finds the most complete checkpoints that `admission.ts` accepts, and remembers the branches that it has left out. */
import { AppError, type Hlc, must, originNode } from "@patina/base";
import type { Branches, Chain, ChainSearch, Manifest } from "@patina/checkpoint";
import { hostId } from "@patina/security";
import { HOST_REVOCATIONS, ACCESS_RECORDS, queryImage } from "@patina/database";
import { type Admission, isAhead, judgeBy, latestStampMs, revokedHostsIn, revokedSince } from "./admission.js";

export interface Guarding extends Omit<Admission, "hasMembers"> {
  readonly cluster: string;
  /** Whether other members run. That may take seconds, so it is asked only if it matters. */
  readonly findMembers?: () => Promise<boolean>;
  /** The caller can fall back on the checkpoint that opened the generation. */
  readonly hasOpening?: boolean;
  readonly say: (message: string) => void;
}

/** Revocations are rows, so only a restore shows them. That restore then begins again. */
class TakerRevoked extends AppError {}

export class GuardedSearch {
  readonly #search: ChainSearch;
  #refused: readonly Chain[] = [];
  /** The nodes that took any refused checkpoint. Hosts that were shut out together hold each other's versions. */
  readonly #takers = new Set<string>();
  #guarding: Guarding & Admission;
  /** Refused checkpoints that are restored all the same: the only ones, or one with which an earlier release opened the generation. */
  readonly #excepted = new Set<string>();

  constructor(search: ChainSearch, guarding: Guarding) {
    this.#search = search;
    this.#guarding = { ...guarding, hasMembers: false };
  }

  /** Known once a branch is refused. */
  get hasMembers(): boolean {
    return this.#guarding.hasMembers;
  }

  get refused(): readonly Chain[] {
    return this.#refused;
  }

  /** The ids of the rows that revoke hosts. */
  get revocations(): ReadonlySet<string> {
    const { cluster, revoked } = this.#guarding;
    return new Set(
      [...revokedSince(revoked).keys()].map((node) => ACCESS_RECORDS.revocation.key.of(hostId(cluster, node))),
    );
  }

  /** Undefined if no further checkpoint is worth a try. */
  async next(): Promise<Branches | undefined> {
    const { findMembers, hasOpening = false, say } = this.#guarding;
    const all = await this.#search.next();
    if (findMembers !== undefined && all?.map(tipOf).some(judgeBy({ ...this.#guarding, hasMembers: true })) === true)
      this.#guarding = { ...this.#guarding, hasMembers: await findMembers() };
    const refusalOf = judgeBy(this.#guarding);
    const isRefused = (manifest: Manifest): boolean => {
      if (refusalOf(manifest) === undefined) return false;
      this.#takers.add(manifest.by.node);
      return true;
    };
    const refused = (all ?? []).filter((chain) => isRefused(tipOf(chain)));
    this.#refused = [];
    if (refused.length === 0) return all;
    const admitted = await this.#search.without(isRefused);
    const isWaived = admitted === undefined && !this.hasMembers && !hasOpening;
    const verdict = isWaived ? "is restored for lack of another checkpoint, although" : "is left out, because";
    for (const tip of refused.map(tipOf)) say(`${tip.id} ${verdict} ${refusalOf(tip)}`);
    for (const { id } of (admitted ?? refused).map(tipOf).filter(isRefused)) this.#excepted.add(id);
    if (isWaived) return all;
    this.#refused = refused;
    return admitted;
  }

  /** Call it for each branch before they are merged: a host that hears of its revocation late records a later time. */
  learn(database: string): void {
    const { revoked, cluster } = this.#guarding;
    const found = revokedHostsIn(queryImage(database, HOST_REVOCATIONS), cluster);
    this.#guarding = { ...this.#guarding, revoked: [...revoked, ...found] };
  }

  /** Throws an error for `reject` if a branch is refused after all. */
  confirm(branches: Branches): void {
    const refusalOf = judgeBy(this.#guarding);
    const isRefused = (tip: Manifest): boolean => !this.#excepted.has(tip.id) && refusalOf(tip) !== undefined;
    if (branches.map(tipOf).some(isRefused))
      throw new TakerRevoked("checkpoint-conflict", "a revoked host took this checkpoint");
  }

  /** Whether a refused branch may supply the versions of an origin, whose latest stamp there is `hlc`. */
  admitsFrom({ takenAtMs }: Manifest): (origin: string, hlc: Hlc) => boolean {
    const shutOut = new Set([...this.#takers, ...revokedSince(this.#guarding.revoked).keys()]);
    return (origin, hlc) => !shutOut.has(originNode(origin)) && !isAhead(hlc, latestStampMs(this.#guarding, takenAtMs));
  }

  /** Like `ChainSearch.reject`. */
  reject([chain]: Branches, thrown: unknown): void {
    if (!(thrown instanceof TakerRevoked)) this.#search.reject(tipOf(chain).id, thrown);
  }
}

export function tipOf(chain: Chain): Manifest {
  return must(chain.at(-1), "a checkpoint");
}
