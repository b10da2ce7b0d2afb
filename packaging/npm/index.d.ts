/** The absolute path of the program `quorate` for this machine. */
export const path: string;
