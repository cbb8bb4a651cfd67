/** Names a machine in the dashboard's tables. A container is shown with its name and image, above the machine's id. */
import type { ContainerLabel } from "@patina/endpoints";
import type { JSX } from "preact";

export function MachineName({ id, container }: { id: string; container: ContainerLabel | undefined }): JSX.Element {
  if (container === undefined) return <>{id}</>;
  return (
    <span class="container">
      <b>{container.name}</b>
      {[container.image, container.unit, id].map((text) => text && <small>{text}</small>)}
    </span>
  );
}
