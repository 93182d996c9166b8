// Package engine gives containers, sandboxes and virtual machines their networks. It runs in your process, and needs no daemon.
//
// This program runs a web server in a network namespace of its own, and publishes it at port 8080 of the host:
//
//	func main() {
//		ctx := context.Background()
//		e, err := engine.Open(ctx, engine.Config{})
//		if err != nil {
//			log.Fatal(err)
//		}
//		defer e.Close()
//
//		web, err := e.EnsureNetwork(ctx, "web")
//		if err != nil {
//			log.Fatal(err)
//		}
//		www, err := e.AddContainer(ctx, "www", engine.WithNetwork(web), engine.Publish("8080:80"), engine.Replace())
//		if err != nil {
//			log.Fatal(err)
//		}
//		defer www.Delete(ctx)
//
//		log.Print(www.Command(ctx, "python3", "-m", "http.server", "-d", "/srv/www", "80").Run())
//	}
//
// An [Engine] manages one host. A [Network] is a set of containers that reach each other, by address and by name.
// A [Container] is a network stack, called a [Sandbox], with one [Endpoint] in each of its networks.
// Networks and containers outlive the process, and the next engine that opens the same data directory restores them.
//
// The engine needs root, unless the program first calls [Rootless].
//
// All methods are safe for concurrent use, and return copies. A context limits how long a method waits for other
// operations and for plugins; it does not interrupt a rollback. Test errors with [errors.Is] and an [ErrorKind].
package engine
