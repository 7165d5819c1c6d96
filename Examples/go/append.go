// Appends 200 items exactly once, with generated gRPC stubs. Usage: append HOST:PORT,…
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	pb "swiftwater/v1" // in a module, put the module's path first
)

var members []*grpc.ClientConn
var current int

// call tries the members in turn for 30 seconds. That is safe for reads, and for writes with a RequestId.
func call[Response any](attempt func(context.Context, *grpc.ClientConn) (Response, error)) Response {
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		// The timeout is what gets us away from a frozen member.
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		response, err := attempt(ctx, members[current])
		cancel()
		if err == nil {
			return response
		}
		code := status.Code(err)
		mayRetry := code == codes.Unavailable || code == codes.Unknown || code == codes.DeadlineExceeded
		if !mayRetry || time.Now().After(deadline) {
			log.Fatal(err)
		}
		current = (current + 1) % len(members)
	}
}

func main() {
	for _, address := range strings.Split(os.Args[1], ",") {
		member, err := grpc.Dial(address, grpc.WithInsecure()) // newer versions of grpc-go prefer NewClient
		if err != nil {
			log.Fatal(err)
		}
		defer member.Close()
		members = append(members, member)
	}
	session := call(func(ctx context.Context, member *grpc.ClientConn) (*pb.OpenSessionResponse, error) {
		return pb.NewClusterClient(member).OpenSession(ctx, &pb.OpenSessionRequest{})
	})
	for number := uint64(1); number <= 200; number++ {
		request := &pb.AppendRequest{
			Key:      []byte("example/go"),
			Addition: &pb.AppendRequest_Item{Item: fmt.Sprint(number)},
			// A retry repeats the sequence, so the cluster applies the write once.
			RequestId: &pb.RequestId{SessionId: session.SessionId, Sequence: number, LowestAwaited: number},
		}
		call(func(ctx context.Context, member *grpc.ClientConn) (*pb.AppendResponse, error) {
			return pb.NewKVClient(member).Append(ctx, request)
		})
		if number%50 == 0 {
			fmt.Println("appended", number)
		}
	}
}
