/**
 * The build step that produces the dashboard's files, which agents serve at /ui/. It bundles the browser code, copies
 * the static files and renders the manual. It also draws the world map's land as an SVG, so that the browser needs no
 * map data or library.
 */
import { cpSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { geoEquirectangular, geoPath } from "d3-geo";
import { feature } from "topojson-client";
import { writeManual } from "./manual.mjs";

const here = fileURLToPath(new URL(".", import.meta.url));
/** The latitudes at which the map is cut off. They must match those in world-map.tsx. */
const [NORTH, SOUTH] = [76, -56];
const UNITS_PER_DEGREE = 4;

const require = createRequire(import.meta.url);
/** The outlines are Natural Earth's, which are in the public domain. */
const ATLAS = require.resolve("world-atlas/land-110m.json");

/** Writes the files. Returns the third-party files that it used directly, which the bundler does not know about. */
export async function bundleFiles(root, build) {
  const dir = join(root, "global/bundle/page");
  await build({
    input: { main: join(here, "browser/main.tsx") },
    platform: "browser",
    transform: { jsx: { runtime: "automatic", importSource: "preact" } },
    output: { dir, format: "esm", minify: true },
  });
  cpSync(join(here, "static"), dir, { recursive: true });
  writeFileSync(join(dir, "land.svg"), land());
  writeManual(root, join(dir, "manual"));
  return [ATLAS];
}

function land() {
  const atlas = require(ATLAS);
  const width = 360 * UNITS_PER_DEGREE;
  const height = (NORTH - SOUTH) * UNITS_PER_DEGREE;
  const projection = geoEquirectangular()
    .scale(width / (2 * Math.PI))
    .translate([width / 2, NORTH * UNITS_PER_DEGREE])
    .clipExtent([
      [0, 0],
      [width, height],
    ]);
  const path = geoPath(projection).digits(0)(feature(atlas, atlas.objects.land));
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" preserveAspectRatio="none"><path d="${path}"/></svg>`;
}
