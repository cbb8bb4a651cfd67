/**
 * Postpones the update of an xDS endpoint list while some of its host names are being resolved for the first time.
 * Sending the list without their machines could move their region's traffic elsewhere.
 */
import type { HostNames } from "../host-names.js";

export class HostNameWait {
  readonly #resolver: HostNames;
  readonly #retryUpdate: () => void;
  #state: "none" | "waiting" | "just-ended" = "none";

  constructor(resolver: HostNames, retryUpdate: () => void) {
    this.#resolver = resolver;
    this.#retryUpdate = retryUpdate;
  }

  /** Call this once for each update. If it returns true, `retryUpdate` is called when the wait is over. */
  postponesUpdate(hostNames: ReadonlySet<string>): boolean {
    if (this.#state === "waiting") return true;
    // An update never waits twice in a row, even if further new host names have appeared meanwhile.
    if (this.#state === "just-ended") {
      this.#state = "none";
      return false;
    }
    const pendingLookups = this.#resolver.firstLookups([...hostNames]);
    if (pendingLookups === undefined) return false;
    this.#state = "waiting";
    void pendingLookups.then(() => {
      this.#state = "just-ended";
      this.#retryUpdate();
    });
    return true;
  }
}
