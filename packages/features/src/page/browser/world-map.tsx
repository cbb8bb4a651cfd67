/**
 * The world map on the dashboard's start page, with a pin for each region that is coloured by its health. Where labels
 * would overlap, the less healthy region keeps its label. The map is hidden from screen readers, because the list of
 * regions has the same information.
 */
import type { JSX } from "preact";
import type { RegionOverview } from "../../overview-documents.ts";
import { regionPath } from "./navigation.ts";
import { regionStatusOf, TONE_ORDER } from "./tones.ts";

/** The latitudes at which land.svg is cut off. */
const NORTH = 76;
const SOUTH = -56;
/** With more regions than this, healthy regions get no label. */
const LABELS_MAX = 12;
/** The space that a label needs, as a percentage of the map's width and height. */
const LABEL_WIDTH = 9;
const LABEL_HEIGHT = 8;

export function WorldMap({ regions }: { regions: readonly RegionOverview[] }): JSX.Element | null {
  const pins = regions.flatMap((it) => {
    if (it.location === null) return [];
    // Positions are percentages of the map's width and height.
    const y = Math.min(100, Math.max(0, ((NORTH - it.location.lat) / (NORTH - SOUTH)) * 100));
    return [{ ...regionStatusOf(it), name: it.region, x: (it.location.lon + 180) / 3.6, y }];
  });
  if (pins.length === 0) return null;
  const isCrowded = pins.length > LABELS_MAX;
  const labelled: typeof pins = [];
  // This sorts `pins` in place, worst first. They are drawn in reverse, so that the worst end up on top.
  for (const pin of pins.sort((a, b) => TONE_ORDER.indexOf(a.tone) - TONE_ORDER.indexOf(b.tone))) {
    const hasRoom = labelled.every(
      ({ x, y }) => Math.abs(x - pin.x) > LABEL_WIDTH || Math.abs(y - pin.y) > LABEL_HEIGHT,
    );
    if (hasRoom && !(isCrowded && pin.tone === "good")) labelled.push(pin);
  }
  // Near the right edge, the class `east` puts a label to the left of its pin.
  return (
    <div class="panel">
      <div class={isCrowded ? "map crowded" : "map"} aria-hidden="true">
        {pins.reverse().map((pin) => (
          <a
            key={pin.name}
            href={regionPath(pin.name)}
            tabIndex={-1}
            title={`${pin.name}: ${pin.word}`}
            class={`pin ${pin.tone} ${pin.x > 70 ? "east" : ""}`}
            style={{ left: `${pin.x}%`, top: `${pin.y}%` }}
          >
            <i class="mark" />
            {labelled.includes(pin) && (
              <span>
                <b>{pin.name}</b>
                {pin.tone !== "good" && <em> {pin.word}</em>}
              </span>
            )}
          </a>
        ))}
      </div>
    </div>
  );
}
