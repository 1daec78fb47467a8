/** The user's home folder. Containers often run under a uid that has none. */
import { homedir } from 'node:os';

/** @throws a `Kind` of error that names `alternative`, the way to do without the folder */
export function homeFolder(alternative: string, Kind: new (message: string) => Error = Error): string {
  try {
    return homedir();
  } catch {
    throw new Kind(`This user has no home folder; set HOME, or ${alternative}`);
  }
}
