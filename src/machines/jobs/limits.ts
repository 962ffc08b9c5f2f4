/* This file has no imports, so the lease renewal thread can use it without loading the machine. */

/** Maximum jobs per claim or settle operation, and maximum claim requests per operation. */
export const jobsPerClaimMax = 1000;
