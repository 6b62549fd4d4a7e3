/** A main file imports this first, so that V8's settings apply while the other modules load. */
import { beginStartup } from "./v8-settings.ts";

beginStartup();
