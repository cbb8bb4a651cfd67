/**
 * Guards the switch between the registrar's two Consul modes: `--from-consul`, which mirrors a real Consul agent, and
 * `--consul`, which replaces it. Both modes write the same rows, but neither knows the other's services, so a switch
 * deletes all of those rows. It is therefore allowed only while the worker's services get no traffic.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { shellWord } from "@patina/health";
import { Registrations } from "../consul/registrations.js";
import { OwnRows } from "../own-rows.js";
import { forgetState, StateFile, type StateLocation } from "../state-file.js";

/**
 * Records the mode, where `follows` means `--from-consul`, and deletes the other mode's saved state. Throws
 * `not-drained` if a switch would remove services that get traffic.
 */
export async function chooseConsulSource(client: PatinaClient, place: StateLocation, follows: boolean): Promise<void> {
  const marker = new StateFile<true>(place, "follows");
  const hasFollowed = marker.read() === true;
  // An earlier `--consul` is recognised by its saved registrations, and an earlier `--from-consul` by the marker.
  const isSwitch = follows ? new Registrations(place).listing().services.length > 0 : hasFollowed;
  if (isSwitch) {
    const { rows } = await new OwnRows(client, place.worker, "consul").read();
    const { out } = await client.call(API.getWorker, { path: { name: place.worker } });
    const [oldFlag, newFlag] = follows ? ["--consul", "--from-consul"] : ["--from-consul", "--consul"];
    // `out` says why the worker is out of traffic, for example because it is drained. It is null if the worker gets
    // traffic.
    if (out === null && [...rows.values()].some(({ state }) => state === "started"))
      throw new AppError("not-drained", `${place.worker} has services from ${oldFlag}, which ${newFlag} would delete`, {
        hint: `Run \`patina workers drain ${shellWord(place.worker)} --wait\` first, and let the services register again afterwards.`,
      });
  }
  // Do this even if no service was registered, because the files can still hold the worker's own checks and maintenance
  // mode.
  if (follows || hasFollowed) forgetState(place, ["registered", "additions"]);
  // An existing marker is not rewritten, so the registrar can restart on a full disk.
  if (follows) marker.write(true);
  else if (hasFollowed) forgetState(place, ["follows"]);
}
