package runtimes

import (
	"context"
	"net"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// This file calls containerd's gRPC API without its generated packages. Every request that we send has a single string
// as field 1.

// dial connects to containerd. It opens the socket itself, so that it fails at once if containerd is not running.
func (c Containerd) dial(ctx context.Context) (_ *grpc.ClientConn, hangUp func(), _ error) {
	socket, err := new(net.Dialer).DialContext(ctx, "unix", c.Socket)
	if err != nil {
		return nil, nil, err
	}
	conn, err := grpc.NewClient("passthrough:///containerd", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return socket, nil }))
	if err != nil {
		_ = socket.Close() // nothing was sent on the socket, so an error does not matter
		return nil, nil, err
	}
	return conn, func() { _, _ = conn.Close(), socket.Close() }, nil // close the socket too, because gRPC closes it only after first use
}

func inNamespace(ctx context.Context, namespace string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "containerd-namespace", namespace)
}

// getObject calls one of containerd's gRPC Get methods with an ID or name. It returns the requested object, such as a
// container or image, which is protobuf field 1 of the reply.
func getObject(ctx context.Context, conn *grpc.ClientConn, method, key string) (message, error) {
	var reply wrapperspb.BytesValue
	if err := conn.Invoke(ctx, method, wrapperspb.String(key), &reply); err != nil {
		return message{}, err
	}
	return parseMessage(reply.GetValue())
}

// openStream calls a method that replies with a stream, which lasts until ctx is done or the connection is closed.
func openStream(ctx context.Context, conn *grpc.ClientConn, method, request string) (grpc.ClientStream, error) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		return nil, err
	}
	if err := stream.SendMsg(wrapperspb.String(request)); err != nil {
		return nil, err
	}
	return stream, stream.CloseSend()
}

// receive reads the next message of a stream, or returns io.EOF at its end.
func receive(stream grpc.ClientStream) (message, error) {
	var reply emptypb.Empty
	if err := stream.RecvMsg(&reply); err != nil {
		return message{}, err
	}
	return parseMessage(reply.ProtoReflect().GetUnknown())
}

// message is a protobuf message decoded without a schema: its length-delimited and varint fields, by field number.
type message struct {
	bytes   map[protowire.Number][]string
	numbers map[protowire.Number]uint64
}

func parseMessage(wire []byte) (message, error) {
	out := message{make(map[protowire.Number][]string), make(map[protowire.Number]uint64)}
	for len(wire) > 0 {
		number, kind, size := protowire.ConsumeField(wire)
		if size < 0 {
			return message{}, protowire.ParseError(size)
		}
		_, _, tag := protowire.ConsumeTag(wire)
		switch kind {
		case protowire.BytesType:
			value, _ := protowire.ConsumeString(wire[tag:])
			out.bytes[number] = append(out.bytes[number], value)
		case protowire.VarintType:
			out.numbers[number], _ = protowire.ConsumeVarint(wire[tag:])
		}
		wire = wire[size:]
	}
	return out, nil
}

func (m message) text(number protowire.Number) string { return strings.Join(m.bytes[number], "") }

// at returns the nested message reached by following the given field numbers.
func (m message) at(path ...protowire.Number) (_ message, err error) {
	for _, number := range path {
		if m, err = parseMessage([]byte(m.text(number))); err != nil {
			return message{}, err
		}
	}
	return m, nil
}
