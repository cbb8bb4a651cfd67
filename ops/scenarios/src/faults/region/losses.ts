/**
 * Decides which acknowledged writes may be gone: those that only a lost disk had. The disks of all agents are read at the
 * moment of each loss, so that nothing else is excused.
 */
import type { Holdings } from "@patina/base";
import { type History, isKept, isOn, type Write } from "../history.js";
import type { Agent } from "./agent.js";
import type { Region } from "./region.js";

export class Losses {
  readonly #region: Region;
  readonly #history: History;
  /** One loss at a time, so that two disks do not count on each other. */
  #last: Promise<void> = Promise.resolve();

  constructor(region: Region, history: History) {
    this.#region = region;
    this.#history = history;
  }

  /** Empties the disk of an agent. Returns the number of writes that only this disk had. */
  async emptyDisk(agent: Agent): Promise<number> {
    return this.#lose(agent, async () => {
      const lost = this.#excuse(agent, agent.disk.holdings(), []);
      await agent.disk.empty();
      return lost;
    });
  }

  /** Puts the disk of an agent back to its older copy. Returns the number of writes that only the present disk had. */
  async putBackDisk(agent: Agent): Promise<number> {
    return this.#lose(agent, async () => {
      const lost = this.#excuse(agent, agent.disk.holdings(), [agent.disk.copiedHoldings()]);
      await agent.disk.putBack();
      return lost;
    });
  }

  /** Excuses the writes that the restored disks lack, and returns them. Their rows may still be there, in a later version. */
  excuseLostRegion(): Write[] {
    const disks = this.#region.agents.map(({ disk }) => disk.holdings());
    const lost = this.#history.writes.filter((write) => isKept(write) && !disks.some((disk) => isOn(disk, write)));
    for (const write of lost) write.mayBeLost = true;
    return lost;
  }

  async #lose(agent: Agent, lose: () => Promise<number>): Promise<number> {
    let lost = 0;
    await this.#inTurn(async () =>
      agent.whileDown(async () => {
        lost = await lose();
        agent.disksLost++;
      }),
    );
    return lost;
  }

  async #inTurn(work: () => Promise<void> | void): Promise<void> {
    this.#last = this.#last.then(work);
    return this.#last;
  }

  #excuse(agent: Agent, lost: Holdings, copies: readonly Holdings[]): number {
    const left = [...this.#region.others(agent).map(({ disk }) => disk.holdings()), ...copies];
    let count = 0;
    for (const write of this.#history.writes.filter((it) => isKept(it) && isOn(lost, it))) {
      write.wasLate ||= !left.every((disk) => isOn(disk, write));
      write.mayBeLost = !left.some((disk) => isOn(disk, write));
      if (write.mayBeLost) count++;
    }
    return count;
  }
}
