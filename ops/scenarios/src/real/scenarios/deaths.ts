/** Finds in the members' logs which members they declared dead. */
import { expectThat, type Host } from "@patina/testkit";

/** Throws `ExpectationFailed` if one of these members has declared another one dead since this time. */
export function expectNoDeaths(members: readonly Host[], sinceMs: number): void {
  for (const member of members) {
    const dead = member.logged(sinceMs).filter(({ msg }) => msg === "member is dead");
    const whom = dead.map(({ address }) => String(address)).join(", ");
    expectThat(dead.length === 0, `${member.name} took a member for dead that was not: ${whom}`);
  }
}

/** True if each of these members has declared `whom` dead since this time. */
export function isDeadForAll(members: readonly Host[], whom: Host, sinceMs: number): boolean {
  return members.every((member) => deathMs(member, whom, sinceMs) !== undefined);
}

/** When a member declared another one dead, in Unix ms. */
export function deathMs(member: Host, whom: Host, sinceMs: number): number | undefined {
  return member.logged(sinceMs).find(({ msg, address }) => msg === "member is dead" && address === whom.gossip)?.time;
}
