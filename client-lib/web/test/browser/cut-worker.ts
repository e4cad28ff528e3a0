// The library's worker, with connections to IndexedDB that a test can cut as WebKit does.

import "../../src/browser/worker.ts";

const requests: IDBOpenDBRequest[] = [];
const open = indexedDB.open.bind(indexedDB);
indexedDB.open = (name, version) => requests[requests.push(open(name, version)) - 1]!;

function refuseOpenings() {
  indexedDB.open = () => {
    throw new DOMException("the connection to the database server is lost", "UnknownError");
  };
}
if (self.name === "refused") refuseOpenings();

const channel = new BroadcastChannel("cut");
channel.onmessage = ({ data }) => {
  for (const request of requests) if (request.readyState === "done") request.result.close();
  if (data === "for good") refuseOpenings();
  channel.postMessage("done");
};
