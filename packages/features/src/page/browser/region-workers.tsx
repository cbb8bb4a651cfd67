/**
 * The workers in the dashboard's region view: a legend that counts them by state, a grid with one coloured square for
 * each, and a table that lists the worst first. A search box filters all three by name.
 */
import { workerOf } from "@patina/health";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ClusterReport } from "../../overview-documents.ts";
import { count, number } from "../format.ts";
import { workerPath } from "./navigation.ts";
import { Badge, Table, Tiles } from "./parts.tsx";
import { WORKER_STATES } from "./tones.ts";

const WORST_FIRST = Object.keys(WORKER_STATES);

/**
 * `tiles` has each worker's name and state. `isOld` means that the region is unreachable, so the states are outdated.
 */
export function Workers(props: {
  region: string;
  tiles: NonNullable<ClusterReport["tiles"]>;
  isOld: boolean;
}): JSX.Element {
  const { region, tiles, isOld } = props;
  const [text, setText] = useState("");
  // A region may have 5,000 workers, so redraw the tiles only when one of them changes.
  const drawn = useMemo(() => {
    const byName = new Intl.Collator("en", { numeric: true });
    const workers = tiles
      .filter(([name]) => name.toLowerCase().includes(text.toLowerCase()))
      .sort(([a], [b]) => byName.compare(a, b))
      .map(([name, state]) => {
        const { tone, word } = WORKER_STATES[state];
        return {
          name,
          rank: WORST_FIRST.indexOf(state),
          ...(isOld ? ({ tone: "idle", word: `was ${word}` } as const) : { tone, word }),
        };
      });
    const worstFirst = workers.toSorted((a, b) => a.rank - b.rank);
    const kinds = [...new Map(worstFirst.map(({ word, tone }) => [word, tone]))];
    return {
      legend: kinds.map(([word, tone]) => (
        <Badge tone={tone} word={`${number(workers.filter((it) => it.word === word).length)} ${word}`} />
      )),
      picture: (
        <Tiles
          label={count(workers.length, "worker")}
          tiles={workers.map(({ name, word, tone }) => [`${name}: ${word}`, tone])}
        />
      ),
      table: (
        <Table
          label="Workers"
          head={["Worker", "State"]}
          rows={worstFirst}
          cells={(it) => [
            <a data-row href={workerPath(region, workerOf(it.name))}>
              {it.name}
            </a>,
            <Badge {...it} />,
          ]}
        />
      ),
    };
  }, [region, tiles.join(), text, isOld]);
  return (
    <>
      <div class="legend">
        {drawn.legend}
        <input
          type="search"
          aria-label="Find a worker"
          placeholder="Find a worker"
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </div>
      {drawn.picture}
      {drawn.table}
    </>
  );
}
