/** The key of a getter for this package's own code. A client from another copy of it has another. */
export const linkKey = Symbol('link');
