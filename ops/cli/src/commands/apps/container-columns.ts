/** Adds the containers' names and images to a table of machines. A table without containers stays as it is. */
import type { ContainerLabel } from "@patina/endpoints";

export type Table = readonly [head: readonly string[], rows: readonly (readonly unknown[])[]];

/** `containers` has an entry for each row. The new columns follow the column `machine`. */
export function withContainers([head, rows]: Table, containers: readonly (ContainerLabel | undefined)[]): Table {
  if (containers.every((it) => it === undefined)) return [head, rows];
  const position = head.indexOf("machine") + 1;
  return [
    head.toSpliced(position, 0, "container", "image"),
    rows.map((cells, at) => cells.toSpliced(position, 0, containers[at]?.name ?? "", containers[at]?.image ?? "")),
  ];
}
