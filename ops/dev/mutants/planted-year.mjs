/** Planted bugs for the checks of a year. Each must fail the check that `complaint` names. */
const YEAR = "ops/scenarios/src/year/year.proof.test.ts";
const FLEET_APPS = "packages/features/src/overview/fleet-apps.ts";
/** A deploy, also of the large app, while a worker is cut off. */
const ONE_EPISODE = { PATINA_YEAR_ONLY: "deploy" };

export const PLANTED_YEAR = [
  {
    name: "year: an undo reports the last row of a batch, and does not write it",
    file: "packages/backup/src/rewrite/at-agent.ts",
    from: "const writes = batch.rows.map((row): RowWrite => ({",
    to: "const writes = [...batch.rows.slice(0, 1), ...batch.rows.slice(0, -1)].map((row): RowWrite => ({",
    test: YEAR,
    env: { PATINA_YEAR_ONLY: "undo" },
    complaint: /rows: \S+ lacks row/,
  },
  {
    name: "year: the followers of an app hear of no change",
    file: "packages/view/src/feed/feed.ts",
    from: "this.#topics.changed(app);",
    to: 'if (app !== "web") this.#topics.changed(app);',
    test: YEAR,
    env: ONE_EPISODE,
    complaint: /endpoints: \w+ of web at \S+: (dead|missing)/,
  },
  {
    name: "year: a revoked certificate is accepted",
    file: "packages/security/src/certificates/judge.ts",
    from: "owner !== undefined && trust.isRevoked(",
    to: "owner?.node !== undefined && trust.isRevoked(",
    test: YEAR,
    env: { PATINA_YEAR_ONLY: "revoke" },
    complaint: /credentials: the revoked certificate at \S+ is accepted/,
  },
  {
    name: "year: status is green while an agent is cut off",
    file: "ops/cli/src/commands/status/status.ts",
    from: "SEVERITIES.indexOf(options.failOn))",
    to: 'SEVERITIES.indexOf(options.failOn)) && causesAndEffects.some(({ name }) => name === "silent-agent")',
    test: YEAR,
    complaint: /status: it is green/,
  },
  {
    name: "year: a list behind a silent link claims to be new",
    file: "packages/view/src/sources/snapshot-age.ts",
    from: "return oldestMs;",
    to: "return Math.min(oldestMs, 1000);",
    test: YEAR,
    env: ONE_EPISODE,
    complaint: /ages: endpoints of \w+ at \S+: (dead|missing)/,
  },
  {
    name: "year: all apps rest after a change of a large one",
    file: "packages/view/src/feed/topics.ts",
    from: "this.#cooldowns.noteUpdate(app, workMs, topics);",
    to: `const held = this.#cooldowns.heldSinceByApp;
    for (const other of topics.some(({ machines }) => machines >= 1000) ? this.#byApp.keys() : []) {
      if (other === app || held.has(other)) continue;
      held.set(other, undefined);
      this.#options.clock.after(12_000, () => {
        const heldSinceMs = held.get(other);
        held.delete(other);
        if (heldSinceMs !== undefined) this.#passOnChange(other, heldSinceMs, "late");
      });
    }
    this.#cooldowns.noteUpdate(app, workMs, topics);`,
    test: YEAR,
    env: ONE_EPISODE,
    complaint: /bystanders: \w+ of bystander at \S+: (dead|missing)/,
  },
  {
    name: "year: the proxy is sent to the farthest region",
    file: "packages/placement/src/plan.ts",
    from: "roundTripRank: rttRank(view.rttMs?.(ask.region)),",
    to: "roundTripRank: -rttRank(view.rttMs?.(ask.region)),",
    test: YEAR,
    env: ONE_EPISODE,
    complaint: /traffic: a request went to fra-\d, although iad is nearer/,
  },
  {
    name: "year: the proxy is told of only one machine",
    file: "packages/features/src/dns/selection.ts",
    from: "interleave(byRegion, this.#recordsMax)",
    to: "interleave(byRegion, 1)",
    test: YEAR,
    complaint: /traffic: iad-\d got none of/,
  },
  {
    name: "year: status names only the apps of lost regions",
    file: FLEET_APPS,
    from: "names.add(app);",
    to: 'if (cause === "region-lost") names.add(app);',
    test: YEAR,
    env: ONE_EPISODE,
    complaint: /hurt-apps: status does not name of-/,
  },
  {
    name: "year: status names the apps of a healthy region",
    file: "packages/features/src/overview/unhealthy-app-lists.ts",
    from: "if (await isUnreachable(region)) unreachable.push(region);",
    to: 'if (region === "ord" || (await isUnreachable(region))) unreachable.push(region);',
    test: YEAR,
    env: ONE_EPISODE,
    complaint: /hurt-apps: status names \S+ wrongly/,
  },
];
