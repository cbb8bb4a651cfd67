/** Holds the leases of this worker's registrars, and tells the region when one lapses, returns or reports something new. */
import type { RowWrite } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { RegistrarLeases, type RegistrarReport } from "@patina/endpoints";
import { bootId } from "@patina/system";

export class OwnRegistrars {
  readonly #daemon: Daemon;
  readonly #leases = new RegistrarLeases(bootId() ?? "");
  #writing: Promise<void> = Promise.resolve();

  constructor(daemon: Daemon) {
    this.#daemon = daemon;
  }

  /** Resolves when the region has been told what is new. */
  async renew(source: string, report: RegistrarReport): Promise<void> {
    this.#leases.renew(source, report);
    await this.#write(() => this.#due());
  }

  async forget(source: string): Promise<void> {
    const { registrars, owners } = this.#daemon.store;
    this.#leases.forget(source);
    await this.#write(() => [registrars.forgetting(owners.self.worker, source)]);
  }

  /** Call it every second. */
  tick(): void {
    this.#leases.tick();
    if (this.#due().length === 0) return;
    this.#write(() => this.#due()).catch((err: unknown) =>
      this.#daemon.log.debug({ err }, "cannot record the state of a registrar yet"),
    );
  }

  #due(): RowWrite[] {
    const { registrars, owners } = this.#daemon.store;
    const { worker } = owners.self;
    return this.#leases.due(registrars.of(worker)).map((state) => registrars.writing(worker, state));
  }

  /** One after the other, so that each write is decided from the result of the last. */
  async #write(decide: () => readonly RowWrite[]): Promise<void> {
    const written = this.#writing.then(async () => {
      const rows = decide();
      const outcome = rows.length === 0 ? undefined : await this.#daemon.write({ kind: "rows", rows });
      if (outcome?.ok === false) throw outcome.error;
    });
    this.#writing = written.catch(() => undefined); // The caller gets the error.
    await written;
  }
}
