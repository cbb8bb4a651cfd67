/** What an agent does about the region's decisions in its absence: it refutes a guess, and obeys an operator's removal. */
import { asAppError, messageOf } from "@patina/base";
import { PATINA } from "@patina/daemon";
import { absenceOf, removedNodes } from "@patina/endpoints";
import { deletionOf, ORDERS, type Rescue } from "@patina/database";
import type { HostAgent } from "../machines/host-agent.js";
import { inTransactions, writeRows } from "./write-rows.js";

/** Each is a write of its own, so that a refused row holds up no other. */
const RESCUES_AT_ONCE_MAX = 200;
/** A busy region deletes rows all the time. */
const GATHER_MS = 20;

export class OwnReturn {
  readonly #daemon: HostAgent;
  #isDue = true;
  #isWorking = false;
  /** Why dropped rows of this worker could not be written again at the last try. */
  failure: string | undefined;

  constructor(daemon: HostAgent) {
    this.#daemon = daemon;
    daemon.onEvent((event) => {
      if (
        event.kind !== "changed" ||
        !event.rows.some(({ table, kind }) => kind === "delete" || table === ORDERS.table)
      )
        return;
      if (!this.#isDue) setTimeout(() => this.tick(), GATHER_MS).unref();
      this.#isDue = true;
    });
  }

  /** Call it every second. */
  tick(): void {
    if (!this.#isDue || this.#isWorking) return;
    [this.#isDue, this.#isWorking] = [false, true];
    void this.#work()
      .catch((err: unknown) => {
        this.#isDue = true;
        this.#daemon.log.debug({ err }, "cannot record this worker's return yet");
      })
      .finally(() => (this.#isWorking = false));
  }

  async #work(): Promise<void> {
    const { store, nodeId, log, events } = this.#daemon;
    const { worker } = store.owners.self;
    await this.#rescueRows();
    if (store.orders.of(worker)[`clearing/${nodeId}`] !== undefined) {
      // The removal could not delete what this host had written behind a cut. An agent of 0.2.0 lifts only the removal itself.
      const isRemoved = removedNodes(store.orders.of(worker)).includes(nodeId);
      const rows = store.workerRows.of(worker).filter(({ nodes }) => isRemoved && nodes.includes(nodeId));
      for (const some of inTransactions(rows)) await writeRows(this.#daemon, some.map(deletionOf));
      await writeRows(this.#daemon, [store.orders.lifting(worker, `clearing/${nodeId}`, this.#daemon.now().wallMs)]);
      if (rows.length > 0) {
        log.warn({ rows: rows.length }, "deleted this worker's rows, since an operator has removed it");
        await events.done(
          PATINA,
          { action: "delete", subject: `rows of ${worker}` },
          `${rows.length} rows; it was removed`,
        );
      }
    }
    const absence = absenceOf(store.orders.of(worker), nodeId);
    if (absence === undefined) return;
    await writeRows(this.#daemon, [store.orders.lifting(worker, `absence/${nodeId}`, this.#daemon.now().wallMs)]);
    if (absence.isRemoved === true)
      await events.done(PATINA, { action: "resume", subject: worker }, "it has returned after its automatic removal");
  }

  async #rescueRows(): Promise<void> {
    const { store, log } = this.#daemon;
    let [rows, failure]: [number, string | undefined] = [0, undefined];
    for (let hasMore = true; hasMore;) {
      const next = store.droppedRows.nextRescues(RESCUES_AT_ONCE_MAX);
      const failures = await Promise.all(next.rescues.map(async (rescue) => this.#rescue(rescue)));
      const done = next.rescues.filter((_, at) => failures[at] === undefined);
      store.droppedRows.forget(done.map(({ kept }) => kept));
      [rows, failure, hasMore] = [rows + done.length, failure ?? failures.find((it) => it !== undefined), next.hasMore];
    }
    this.failure = failure;
    this.#isDue ||= failure !== undefined;
    if (rows > 0) log.warn({ rows }, "wrote this worker's rows again, which the region had dropped in its absence");
  }

  /** Returns why it has to be tried again. A machine that has moved to another region stays there. */
  async #rescue({ write }: Rescue): Promise<string | undefined> {
    return writeRows(this.#daemon, [write]).then(
      () => undefined,
      (thrown: unknown) => (asAppError(thrown).code === "not-owner" ? undefined : messageOf(thrown)),
    );
  }
}
