package netstate

import "net/netip"

// MulticastRoutes4 returns the routes that send IPv4 multicast and the limited broadcast out of the given link.
func MulticastRoutes4(link string) []Route {
	return []Route{
		{Destination: netip.MustParsePrefix("224.0.0.0/4"), Link: link},
		{Destination: netip.MustParsePrefix("255.255.255.255/32"), Link: link},
	}
}

// MulticastRoute6 returns the route that sends IPv6 multicast out of the given link. It takes precedence over the
// multicast routes that the kernel adds for every link, which have metric 256.
func MulticastRoute6(link string) Route {
	return Route{Destination: netip.MustParsePrefix("ff00::/8"), Link: link, Metric: 255}
}
