/** Writes one line of the registrar's log. A warning is something that an operator should look into. */
export type Say = (text: string, priority?: "warning") => void;
