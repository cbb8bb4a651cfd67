/**
 * The small components that all views of the dashboard share, such as badges, panels, tables and charts. A `tone`
 * selects the colour of a state. For accessibility, a state is always shown with a label and a shape as well as a
 * colour.
 */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { number } from "../format.ts";
import type { Polled } from "./data.ts";
import type { Tone } from "./tones.ts";

type Children = { readonly children?: ComponentChildren };
export type Fact = readonly [name: string, value: ComponentChildren];

const ROWS_FIRST = 10;
const ROWS_MORE = 100;

export function Badge({ tone, word }: { tone: Tone; word: string }): JSX.Element {
  return (
    <span class={`badge ${tone}`}>
      <i class="mark" />
      {word}
    </span>
  );
}

/** A view's heading. Screen readers announce a changed title, but not the constantly changing ages below it. */
export function Headline({ tone, title, children }: { tone: Tone; title: string } & Children): JSX.Element {
  useEffect(() => void (document.title = `${title} · Patina`), [title]);
  return (
    <div class={`headline ${tone}`}>
      <h1 aria-live="polite">
        <i class="mark" />
        <span>{title}</span>
      </h1>
      <p>{children}</p>
    </div>
  );
}

/** Shown instead of a view while its data is loading or cannot be fetched. */
export function Waiting({ error }: Polled<unknown>): JSX.Element {
  if (error === undefined) return <Headline tone="idle" title="Loading" />;
  if (error.status !== 401)
    return (
      <Headline tone="bad" title={error.status === 404 ? "Not found" : "No data"}>
        {error.text}
      </Headline>
    );
  return (
    <Headline tone="idle" title="Authentication required">
      Run <code>patina ui</code> on your workstation. It serves this page using your credentials.
    </Headline>
  );
}

export function Panel({
  title,
  aside,
  children,
}: { title: string; aside?: ComponentChildren } & Children): JSX.Element {
  return (
    <section class="panel">
      <div class="panel-head">
        <h2>{title}</h2>
        <div class="aside">{aside}</div>
      </div>
      {children}
    </section>
  );
}

export function Facts({ kind, facts }: { kind: "figures" | "facts"; facts: readonly Fact[] }): JSX.Element {
  return (
    <dl class={kind}>
      {facts.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** Shows "3 of 5". If the total is only a lower bound, it shows "3 of over 5". */
export function Share({
  part,
  whole,
  isLowerBound = false,
}: {
  part: number;
  whole: number;
  isLowerBound?: boolean;
}): JSX.Element {
  return (
    <>
      {number(part)} <small>of {isLowerBound ? `over ${number(whole)}` : number(whole)}</small>
    </>
  );
}

/** Draws only the first rows, until the reader asks for more. */
export function Table<T>(props: {
  label: string;
  head: readonly string[];
  rows: readonly T[];
  /** How many rows are shown at first. */
  first?: number;
  cells: (row: T) => ComponentChildren[];
}): JSX.Element {
  const { label, head, rows, first = ROWS_FIRST, cells } = props;
  const [shown, setShown] = useState(first);
  if (rows.length === 0) return <p class="note">None.</p>;
  return (
    <>
      <div class="scroll" tabIndex={0} role="group" aria-label={label}>
        <table>
          <thead>
            <tr>
              {head.map((name) => (
                <th scope="col">{name}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, shown).map((row) => (
              <tr>
                {cells(row).map((cell) => (
                  <td>{cell}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {rows.length > shown && (
        <button class="more" onClick={() => setShown(shown + ROWS_MORE)}>
          Show more ({number(rows.length)} in total)
        </button>
      )}
    </>
  );
}

/** A grid with one coloured square per item. A table next to it should list the same items in text. */
export function Tiles({
  label,
  tiles,
}: {
  label: string;
  tiles: readonly (readonly [title: string, tone: Tone])[];
}): JSX.Element {
  const size = tileSizeFor(tiles.length);
  return (
    <div class={`tiles ${size}`} role="img" aria-label={label}>
      {tiles.map(([title, tone]) => (
        <i class={tone} title={title} />
      ))}
    </div>
  );
}

function tileSizeFor(tileCount: number): string {
  if (tileCount > 600) return "tiny";
  return tileCount > 40 ? "small" : "large";
}

/** A bar chart over time, which ends at the present. `from` labels the start of the axis. */
export function Bars({ label, bars, from }: { label: string; bars: readonly number[]; from: string }): JSX.Element {
  const most = Math.max(1, ...bars);
  return (
    <div class="chart">
      <svg viewBox={`0 0 ${bars.length} 100`} preserveAspectRatio="none" role="img" aria-label={label}>
        {bars.map((value, x) => {
          // Heights are percentages. A zero gets a stub, and any other value a bar that is visibly taller.
          const height = value === 0 ? 3 : 6 + (94 * value) / most;
          return <rect class={value === 0 ? "none" : ""} x={x + 0.12} y={100 - height} width={0.76} height={height} />;
        })}
      </svg>
      <div class="axis">
        <span>{from}</span>
        <span>{label}</span>
        <span>now</span>
      </div>
    </div>
  );
}
