/** How the parts of a backup and of a restore tell what they cannot carry over. */

/** Records something that the cluster has and the backup does not; completes "left out: …". */
export type LeaveOut = (what: string) => void;

/** Runs one step of a restore; if PD refuses it, records `what` with the reason and continues. */
export type Attempt = (what: string, work: () => Promise<unknown>) => Promise<void>;
