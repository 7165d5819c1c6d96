/** The base of this package's errors. */
export class SwiftwaterError extends Error {
  override name = this.constructor.name;
}

/** No member served the call in time, or `atomically` met conflicts until then. Nothing was changed. */
export class Unavailable extends SwiftwaterError {}

/** A write was sent, but no member confirmed it. It may have been applied, or may still be. */
export class OutcomeUnknown extends SwiftwaterError {}

/** The call cannot work. Nothing was changed. */
export class Refused extends SwiftwaterError {
  constructor(
    message: string,
    /** The gRPC status, such as "PERMISSION_DENIED". */
    readonly code: string,
    /** Tells errors with the same code apart, such as "tooManyOperations". */
    readonly reason?: string,
  ) {
    super(message);
  }
}

/** A stored value does not have the format of the scope that read it. `key` is relative to that scope. */
export class InvalidValue extends SwiftwaterError {
  constructor(
    message: string,
    readonly key: string,
  ) {
    super(message);
  }
}

/** A watch needs changes that the store no longer has. `revision` is the earliest one that can be read, or 0 if that is unknown. */
export class Compacted extends SwiftwaterError {
  constructor(
    message: string,
    readonly revision = 0,
  ) {
    super(message);
  }
}

/** The store was wiped, restored or rebuilt, so a watch's revisions no longer apply. */
export class StoreReplaced extends Compacted {}

/** The lease has ended, or could not be renewed within its time to live. */
export class LeaseLost extends SwiftwaterError {}

/** Another client may hold the lock by now. */
export class LockLost extends SwiftwaterError {}

/** The lock was not free within the wait. */
export class LockTimeout extends SwiftwaterError {}

/** A job's handler has run for longer than its worker's `jobTimeout`. */
export class JobTimeout extends SwiftwaterError {}
