/** Following Consul and standing in for it share their rows. Neither has the other's services, so a switch would delete them all. */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { Registrations } from "../consul/registrations.js";
import { OwnRows } from "../own-rows.js";
import { forgetState, StateFile, type StatePlace } from "../state-file.js";

/** Throws `not-drained` for a switch on a worker whose services get traffic. After any other, the former source's state is forgotten. */
export async function chooseConsulSource(client: PatinaClient, place: StatePlace, follows: boolean): Promise<void> {
  const marker = new StateFile<true>(place, "follows");
  const hasFollowed = marker.read() === true;
  const isSwitch = follows ? new Registrations(place).listing().services.length > 0 : hasFollowed;
  if (isSwitch) {
    const { rows } = await new OwnRows(client, place.worker, "consul").read();
    const { out } = await client.call(API.getWorker, { path: { name: place.worker } });
    const [was, now] = follows ? ["--consul", "--from-consul"] : ["--from-consul", "--consul"];
    if (out === null && [...rows.values()].some(({ state }) => state === "started"))
      throw new AppError("not-drained", `${place.worker} has services from ${was}, which ${now} would delete`, {
        hint: `Run \`patina workers drain ${place.worker} --wait\` first, and let the services register again afterwards.`,
      });
  }
  // The worker's own checks and maintenance are also left where no service is.
  if (follows || hasFollowed) forgetState(place, ["registered", "additions"]);
  // An existing marker is not written again, so a full disk prevents no restart.
  if (follows) marker.write(true);
  else if (hasFollowed) forgetState(place, ["follows"]);
}
