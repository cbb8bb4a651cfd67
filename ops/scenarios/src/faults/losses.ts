/**
 * Decides which acknowledged writes may be gone: those that only a lost disk had. The disks of all agents are read at the
 * moment of each loss, so that nothing else is excused.
 */
import type { Holdings } from "@patina/base";
import { type History, isKept, isOn, type Write } from "./history.ts";
import type { Agent, Region } from "./agents.ts";

export class Losses {
  readonly #region: Region;
  readonly #history: History;

  constructor(region: Region, history: History) {
    this.#region = region;
    this.#history = history;
  }

  /** Empties an agent's disk, or puts it back to its older copy. Returns the number of writes that only the present disk had. */
  async loseDisk(agent: Agent, how: "empty" | "putBack"): Promise<number> {
    let lost = Promise.resolve(0);
    await agent.restart("kill", () => {
      lost = this.#excuse(agent, agent.disk.holdings(), how === "empty" ? [] : [agent.disk.copiedHoldings()]);
      agent.disk[how]();
      agent.disksLost++;
    });
    return lost;
  }

  /** Excuses the writes that the restored disks lack, and returns them. Their rows may still be there, in a later version. */
  excuseLostRegion(): Write[] {
    const disks = this.#region.agents.map(({ disk }) => disk.holdings());
    const lost = this.#history.writes.filter((write) => isKept(write) && !disks.some((disk) => isOn(disk, write)));
    for (const write of lost) write.mayBeLost = true;
    return lost;
  }

  async #excuse(agent: Agent, lost: Holdings, copies: readonly Holdings[]): Promise<number> {
    const others = this.#region.agents.filter((other) => other !== agent);
    const left = [...others.map(({ disk }) => disk.holdings()), ...copies];
    const sent = [...this.#history.writes];
    // The agent's last acknowledgements may still be on their way to their clients.
    await this.#history.untilOver(sent.filter((write) => write.agent === agent));
    let count = 0;
    for (const write of sent.filter((it) => isKept(it) && isOn(lost, it))) {
      write.wasLate ||= !left.every((disk) => isOn(disk, write));
      write.mayBeLost = !left.some((disk) => isOn(disk, write));
      if (write.mayBeLost) count++;
    }
    return count;
  }
}
